/* SPDX-License-Identifier: MIT */
/* See fork_gate.h. */
#include "stores/kubernetes/client/fork_gate.h"

#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>

#include "base/time/clock.h"

#define FORK_WAIT_MS 10000 /* a thread may hang on a certificate's file */

static pthread_mutex_t gate = PTHREAD_MUTEX_INITIALIZER; /* no thread enters while fork() holds it */
static atomic_int      inside;

static void before_fork(void)
{
    int64_t until_us = hf__after_ms(hf__now_us(), FORK_WAIT_MS);

    pthread_mutex_lock(&gate);
    while (atomic_load(&inside) > 0 && hf__now_us() < until_us)
        poll(NULL, 0, 1);
}

static void in_parent(void)
{
    pthread_mutex_unlock(&gate);
}

static void in_child(void)
{
    atomic_store(&inside, 0);
    pthread_mutex_unlock(&gate);
}

static void watch_forks(void)
{
    pthread_atfork(before_fork, in_parent, in_child);
}

void hf__kube_fork_gate_enter(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, watch_forks);
    pthread_mutex_lock(&gate);
    atomic_fetch_add(&inside, 1);
    pthread_mutex_unlock(&gate);
}

void hf__kube_fork_gate_leave(void)
{
    atomic_fetch_sub(&inside, 1);
}

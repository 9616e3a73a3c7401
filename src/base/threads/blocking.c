/* SPDX-License-Identifier: MIT */
/* The caller frees a task that is done, and the thread one that is abandoned. See blocking.h. */
#include "base/threads/blocking.h"

#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "base/os/futex.h"
#include "base/threads/fork_gate.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"

#define ABANDONED_MAX 64 /* per process, so that a silent server does not cost a thread for each try */
#define SLICE_US 20000   /* between two looks at the clock and at the stop */
#define LAST_WAIT_MS 200 /* a call that is only slow should not run on beside the program's exit */
#define FORK_WAIT_MS 250

enum { RUNNING, DONE, ABANDONED };

typedef struct task {
    hf__blocking    call;
    pthread_t       thread;
    atomic_int      state;
    _Atomic int64_t deadline_us;
} task;

static atomic_int          abandoned_count;
static _Thread_local task *this_task;

/* OpenSSL and the resolver take their locks when a thread that has used them ends. Only a join tells when that is
 * over, so the thread enters this gate and the caller leaves it. */
HF__FORK_GATE(end_gate, .wait_ms = FORK_WAIT_MS, .counts_from_entry = true);

static bool leave_running(task *t, int state)
{
    int expected = RUNNING;

    return atomic_compare_exchange_strong(&t->state, &expected, state);
}

/* The thread hf-blocking runs one call, such as a step of connecting with libpq or a login to MySQL. */
static void *run(void *arg)
{
    task *t = arg;

    this_task = t;
    t->call.run(t->call.arg);
    hf__fork_gate_enter(&end_gate);
    if (leave_running(t, DONE)) {
        hf__futex_wake(&t->state);
        return NULL;
    }
    hf__fork_gate_leave(&end_gate);
    t->call.discard(t->call.arg);
    free(t);
    atomic_fetch_sub(&abandoned_count, 1);
    return NULL;
}

/* A forked child does not inherit the threads. */
static void in_child(void)
{
    atomic_store(&abandoned_count, 0);
}

/* Runs before the first thread starts, because another thread may fork at once. */
static void watch_forks(void)
{
    hf__fork_gates_activate();
    pthread_atfork(NULL, NULL, in_child);
}

/* Returns NULL if there is no memory or no thread. */
static task *start(const hf__blocking *call, int64_t deadline_us)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    task                 *t = calloc(1, sizeof *t);

    pthread_once(&once, watch_forks);
    if (t == NULL)
        return NULL;
    t->call = *call;
    atomic_init(&t->deadline_us, deadline_us);
    if (hf__thread_start(&t->thread, run, t, "hf-blocking") == 0)
        return t;
    free(t);
    return NULL;
}

static bool is_stopped(int stop_fd)
{
    return stop_fd > 0 && poll(&(struct pollfd){.fd = stop_fd, .events = POLLIN}, 1, 0) > 0;
}

static void await(task *t, int stop_fd)
{
    while (atomic_load(&t->state) == RUNNING && hf__now_us() < atomic_load(&t->deadline_us) && !is_stopped(stop_fd))
        hf__futex_wait(&t->state, RUNNING, SLICE_US);
    int64_t until_us = hf__after_ms(hf__now_us(), LAST_WAIT_MS);
    while (atomic_load(&t->state) == RUNNING && hf__now_us() < until_us)
        hf__futex_wait(&t->state, RUNNING, SLICE_US);
}

/* Returns whether the call is done. */
static bool join_or_abandon(task *t)
{
    pthread_t thread = t->thread;

    if (leave_running(t, ABANDONED)) {
        atomic_fetch_add(&abandoned_count, 1);
        pthread_detach(thread);
        return false;
    }
    pthread_join(thread, NULL);
    hf__fork_gate_leave(&end_gate);
    free(t);
    return true;
}

bool hf__blocking_call(const hf__blocking *call, int stop_fd, int64_t deadline_us)
{
    if (atomic_load(&abandoned_count) >= ABANDONED_MAX) {
        call->discard(call->arg);
        return false;
    }
    task *t = start(call, deadline_us);
    if (t == NULL) {
        call->run(call->arg);
        return true;
    }
    await(t, stop_fd);
    return join_or_abandon(t);
}

void hf__blocking_set_deadline(int64_t deadline_us)
{
    if (this_task != NULL)
        atomic_store(&this_task->deadline_us, deadline_us);
}

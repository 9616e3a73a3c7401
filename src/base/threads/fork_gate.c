/* SPDX-License-Identifier: MIT */
/* fork() holds the list of gates, and then the mutex of each. See fork_gate.h. */
#include "base/threads/fork_gate.h"

#include <time.h>

#include "base/time/clock.h"

#define POLL_US 200

static pthread_mutex_t gates_mutex = PTHREAD_MUTEX_INITIALIZER;
static hf__fork_gate  *gates;

static void close_gate(hf__fork_gate *gate)
{
    const struct timespec pause = hf__timespec(POLL_US);
    int64_t               fork_us = hf__now_us(), until_us;

    pthread_mutex_lock(&gate->mutex);
    until_us = hf__after_ms(gate->counts_from_entry ? gate->entered_us : fork_us, gate->wait_ms);
    while (atomic_load(&gate->inside) > 0 && hf__now_us() < until_us)
        nanosleep(&pause, NULL);
}

static void before_fork(void)
{
    pthread_mutex_lock(&gates_mutex);
    for (hf__fork_gate *gate = gates; gate != NULL; gate = gate->next)
        close_gate(gate);
}

static void open_gates(void)
{
    for (hf__fork_gate *gate = gates; gate != NULL; gate = gate->next)
        pthread_mutex_unlock(&gate->mutex);
    pthread_mutex_unlock(&gates_mutex);
}

/* A child does not inherit the threads that are still inside. */
static void in_child(void)
{
    for (hf__fork_gate *gate = gates; gate != NULL; gate = gate->next)
        atomic_store(&gate->inside, 0);
    open_gates();
}

static void watch_forks(void)
{
    pthread_atfork(before_fork, open_gates, in_child);
}

void hf__fork_gate_install(hf__fork_gate *gate)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    if (atomic_load(&gate->is_installed))
        return;
    pthread_once(&once, watch_forks);
    pthread_mutex_lock(&gates_mutex);
    if (!atomic_load(&gate->is_installed)) {
        gate->next = gates;
        gates = gate;
        atomic_store(&gate->is_installed, true);
    }
    pthread_mutex_unlock(&gates_mutex);
}

void hf__fork_gate_lock(hf__fork_gate *gate)
{
    hf__fork_gate_install(gate);
    pthread_mutex_lock(&gate->mutex);
}

void hf__fork_gate_unlock(hf__fork_gate *gate)
{
    pthread_mutex_unlock(&gate->mutex);
}

void hf__fork_gate_enter(hf__fork_gate *gate)
{
    hf__fork_gate_lock(gate);
    gate->entered_us = hf__now_us();
    atomic_fetch_add(&gate->inside, 1);
    hf__fork_gate_unlock(gate);
}

void hf__fork_gate_leave(hf__fork_gate *gate)
{
    atomic_fetch_sub(&gate->inside, 1);
}

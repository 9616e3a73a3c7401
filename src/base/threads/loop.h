/* SPDX-License-Identifier: MIT */
/*
 * A thread that runs a step function at a given time, or when woken. The timer counts a suspend, so work that
 * fell due during one runs right after it. The step function never sleeps and does not depend on the thread,
 * so a test can call it directly on a virtual clock.
 */
#ifndef HF_BASE_LOOP_H
#define HF_BASE_LOOP_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "base/os/alarm.h"

/* Does the work that is due. Returns the time (hf__now_us) of the next step. */
typedef int64_t hf__step_fn(void *arg);

typedef struct hf__loop {
    hf__step_fn *step;
    void        *arg;
    pthread_t    thread;
    bool         started;
    atomic_bool  stop;
    atomic_bool  woken;  /* since the last step began */
    atomic_bool  asleep; /* the thread has set its timer, and does not set it again before its next step */
    hf__alarm   *alarm;  /* NULL: not started yet */
    int          fd;     /* set by the step function, which also runs when fd is ready; -1: none */
    short        events; /* to poll fd for. Readiness is only a hint: another thread may close fd */
} hf__loop;

void hf__loop_init(hf__loop *loop, hf__step_fn *step, void *arg);

/* Starts the thread unless it is running. Returns 0 or an errno. Calls must not overlap. */
int hf__loop_start(hf__loop *loop, const char *name);

/* Requests a step. May be called from any thread, even before the start. */
void hf__loop_wake(hf__loop *loop);

/* Brings the next step forward to at_us, if possible without waking the thread before then. The caller holds a mutex
 * that the step function takes, and any earlier step must return at_us at the latest. */
void hf__loop_wake_at(hf__loop *loop, int64_t at_us);

/* Stops and joins the thread, if it was started. Waking a stopped loop is harmless. */
void hf__loop_stop(hf__loop *loop);

/* Closes the descriptors. No thread may wake the loop from now on. */
void hf__loop_finish(hf__loop *loop);

#endif

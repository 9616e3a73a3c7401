/* SPDX-License-Identifier: MIT */
/*
 * Chooses the thread for a blocking call of the library. Waking a thread costs a lone caller as much as the call
 * itself, so the thread that runs the loop makes one call on its own. A second thread stands by, and takes over the
 * loop if it gets work meanwhile. The first one then becomes the standby. Further calls go to the pool.
 *
 * All functions run under the agent's mutex.
 */
#ifndef CLI_SERVE_CALLS_H
#define CLI_SERVE_CALLS_H

#include "serve/agent.h"
#include "serve/pool.h"

struct call {
    struct task   task; /* first, so that a task is its call */
    struct agent *agent;
    int (*run)(struct call *call, hf_error *err);                     /* without the mutex */
    void (*done)(struct call *call, int status, const hf_error *err); /* may free the call, or start it again */
};

/* Only the loop's step may set `may_keep`. Returns false if no thread can be had. */
bool call_start(struct call *call, bool may_keep);

/* Makes the call that call_start() has kept for the loop's thread, if any. Returns when this thread has the loop. */
void calls_run_kept(struct agent *agent);

/* Returns when this thread has taken over the loop. */
void calls_stand_by(struct agent *agent);

/* Leaves the loop to the standby at once. */
void calls_leave_loop(struct agent *agent);

#endif

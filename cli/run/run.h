/* SPDX-License-Identifier: MIT */
/* State of `holdfast run`, shared by run.c, wait.c and supervise.c. */
#ifndef CLI_RUN_H
#define CLI_RUN_H

#include <holdfast.h>

#include "run/guardian.h"
#include "run/options.h"
#include "run/signals.h"
#include "run/terminal.h"

struct run {
    struct run_options   options;
    struct signals       signals;
    struct terminal      terminal;
    struct guardian      guardian;
    struct guardian_plan plan;
    hf_client           *client;
    hf_lock             *lock;
    hf_grant             grant;
    int64_t              granted_us;     /* time of the grant */
    int64_t              taken_until_ms; /* after a failed release: wall-clock expiry of the lock; otherwise 0 */
    hf_error             release_error;  /* why the release failed */
    char                *escaped_name;
    char                *store; /* the store URL, escaped */
};

/* How the command, or the wait, ended. */
struct outcome {
    int  status; /* from waitpid() */
    int  start_errno;
    bool lost;
    bool unreachable; /* the store was unreachable when the wait ended: do not wait for it on close */
    bool ended;       /* a signal or the guardian's death ended the wait */
    bool interrupted; /* ended by Ctrl-C on the controlling terminal */
    bool group;       /* only the command's process group received that Ctrl-C */
};

/* wait.c: acquires the lock. Returns -1 if it is held. Otherwise logs the reason, updates *outcome and returns the
 * exit code. */
int run_wait(struct run *run, struct outcome *outcome);

/* wait.c: records that a signal ended the wait, and returns the exit code. */
int run_ended(const struct run *run, struct outcome *outcome, int ended_by);

/* supervise.c: starts the command and supervises it until it exits. */
void run_supervise(struct run *run, struct outcome *outcome);

#endif

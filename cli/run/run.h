/* SPDX-License-Identifier: MIT */
/* State of `holdfast run`, `once`, `lock` and `wait`, and the steps that they are made of. */
#ifndef CLI_RUN_H
#define CLI_RUN_H

#include <holdfast.h>

#include "run/guardian/guardian.h"
#include "run/once/relay.h"
#include "run/options/options.h"
#include "run/process/signals.h"
#include "run/supervision/terminal.h"
#include "run/waiting/loan.h"
#include "run/waiting/numbers.h"

struct run {
    struct run_options   options;
    struct signals       signals;
    struct terminal      terminal;
    struct guardian      guardian;
    struct guardian_plan plan;
    struct relay         relay;
    struct request       request;
    struct numbers       numbers;
    struct lender        lender;
    int                  loan;     /* a reader's socket for a loan, or -1 */
    bool                 borrowed; /* the command runs under the grant of an outer run, and `lock` is not held */
    hf_client           *client;
    hf_lock             *lock;
    hf_lock             *place; /* of --supersede; see supersede.h */
    hf_grant             grant;
    int64_t              began_us;       /* start of the wait */
    int64_t              period_end_ms;  /* the wait ends then, since 1970; 0: -w decides */
    int64_t              granted_us;     /* time of the grant; 0 before it */
    bool                 stands_by;      /* this turn of --standby is not the first */
    bool                 was_refused;    /* the store refused the turn before, and the log has the reason */
    int64_t              taken_until_ms; /* after a failed release: wall-clock expiry of the lock; otherwise 0 */
    hf_error             release_error;  /* why the release failed */
    int                  probe_fd;       /* of --probe-file, or -1 */
    char                *escaped_name;
    char                *store; /* the store URL, escaped */
};

#define RUN_INIT                                                                                                       \
    {.guardian.socket = -1, .terminal.fd = -1, .signals.fd = -1, .probe_fd = -1, .loan = -1, .lender = LENDER_INIT}

/* How the command, or the wait, ended. */
struct outcome {
    int  status; /* from waitpid() */
    int  start_errno;
    int  stopped_by; /* the termination signal that the command was sent, or 0 */
    bool lost;
    bool unreachable; /* the store was unreachable when the wait ended: do not wait for it on close */
    bool ended;       /* a signal or the guardian's death ended the wait */
    bool interrupted; /* ended by Ctrl-C on the controlling terminal */
    bool group;       /* only the command's process group received that Ctrl-C */
};

/* session.c: captures signals, opens the store and creates the handle. Returns -1 to continue, or an exit code. */
[[nodiscard]] int session_open(struct run *run, struct outcome *outcome);

/* session.c: returns the status of hf_release(). If it fails, the store may keep the lock for kept_ms or its lease. */
[[nodiscard]] int session_release(struct run *run, int64_t kept_ms);

/* session.c: frees everything, whatever was opened. After Ctrl-C it does not return. */
void session_close(struct run *run, const struct outcome *outcome);

/* wait.c: returns the rest of -w. */
int64_t run_wait_left_ms(const struct run *run);

/* wait.c: acquires the lock. Returns -1 if it is held. Otherwise logs the reason, updates *outcome and returns the
 * exit code. */
[[nodiscard]] int run_wait(struct run *run, struct outcome *outcome);

/* latch.c: the same, after the works of --after are done. */
[[nodiscard]] int latch_then_lock(struct run *run, struct outcome *outcome);

/* wait.c: records that a signal ended the wait, and returns the exit code. */
[[nodiscard]] int run_ended(const struct run *run, struct outcome *outcome, int ended_by);

/* supervise.c: starts the command and supervises it until it exits. */
void run_supervise(struct run *run, struct outcome *outcome);

/* periodic.c: returns the period of the last acquire. Without --every it has only a name, which is the lock's. */
hf_period once_period(const struct run *run);

/* periodic.c: waits for the job's records, or reports them. */
void periodic_await_records(struct run *run, struct outcome *outcome);

/* periodic.c: returns the end of the call's period, or 0 for an invalid schedule. It needs no store. */
int64_t periodic_end_ms(const struct run_options *options);

/* periodic.c: lets the waits of a call without -w and --period end with its period. The second function returns the
 * end of the message for such a wait, or an empty text. */
void        periodic_limit_wait(struct run *run);
const char *periodic_wait_advice(const struct run *run);

/* periodic.c: whether an acquire would fail, because the mark of its period may have come and gone. */
bool periodic_is_too_late(const struct run *run);

/* periodic.c: tells the job's history how the command has ended. */
void periodic_note_exit(const struct run *run, const struct outcome *outcome);

/* result.c: the relay records the result, and notices lost output. A terminal needs it only for the result. */
bool result_needs_relay(const struct run_options *options);

/* result.c: call it under the lock, before the command starts. Returns -1, or the exit code of a failure. */
[[nodiscard]] int result_prepare(struct run *run);

/* result.c: returns the length of the result. Work that is done is marked even without its output. */
size_t result_collect(struct run *run);

/* result.c: call it next. Returns the errno value with which output was lost, or 0. It waits for a file, but not for a
 * reader. After a loss, the result also gets what background processes have written. */
[[nodiscard]] int result_find_loss(struct run *run, struct outcome *outcome, size_t *length);

/* result.c: prints the result that came with HF_DONE, and returns the exit code. */
[[nodiscard]] int result_print(struct run *run, const hf_holder *writer);

/* result.c: returns the exit code for the errno value of writing the output. */
[[nodiscard]] int result_check_output(int error);

/* once.c: each returns an exit code. They report HF_DONE, HF_MISMATCH or HF_GAVE_UP; report an exit with 0 after a
 * termination signal; and mark the name done and release it. */
[[nodiscard]] int once_report_mark(struct run *run, const hf_error *err);
[[nodiscard]] int once_report_stop(const struct run *run, int number);
[[nodiscard]] int once_complete(struct run *run, struct outcome *outcome);

#endif

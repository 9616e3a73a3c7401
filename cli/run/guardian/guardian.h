/* SPDX-License-Identifier: MIT */
/*
 * The guardian is a small process between `holdfast run` and the command. It is the command's parent, runs in its own
 * process group, and ensures that no process of the command outlives the lock:
 *
 *      holdfast run --- socket, shared page --- guardian --- the command (own process group) --- its descendants
 *
 * It starts the command on request, forwards signals, and reports stops and the exit. It terminates the command when
 *   - `run` reports that the lock is lost,
 *   - the deadline in the shared page is near (`run` is stopped or could not renew), or
 *   - the socket closes (`run` was killed).
 * If the command exits and leaves descendants, the guardian watches over them until `run` lets them go (drain.h).
 * The guardian keeps its inherited descriptors open. In the embedded store they keep the claim alive, so the lock
 * becomes free only after the command is gone.
 *
 * It is forked before the acquire. Other threads may hold any mutex at that moment, so it runs only async-signal-safe
 * code (job.c, command.c, guardian_loop.c).
 */
#ifndef CLI_GUARDIAN_H
#define CLI_GUARDIAN_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

#include "run/guardian/hook.h"
#include "run/guardian/lifeline.h"
#include "run/guardian/requests.h"
#include "run/guardian/witness.h"
#include "run/process/signals.h"

enum loss_policy { LOSS_TERM, LOSS_KILL, LOSS_STOP, LOSS_IGNORE };

/* Shared memory. `run` writes the first group of fields. The second reports the state of the command. */
struct guardian_page {
    _Atomic int64_t deadline_us;    /* the lock is guaranteed until then (CLOCK_BOOTTIME) */
    _Atomic int64_t term_lead_us;   /* SIGTERM precedes the deadline by this much: at most the grace */
    _Atomic int64_t end_us;         /* of --lease or --max-hold, if it lies beyond a session's deadline; else 0 */
    char            fence[40];      /* HOLDFAST_FENCE=..., written before the command starts */
    char            stamp[420];     /* HOLDFAST_STAMP=..., or HOLDFAST_NO_STAMP= and the reason */
    char            deadline[48];   /* HOLDFAST_DEADLINE=... */
    char            permit[200];    /* HOLDFAST_PERMIT=... */
    char            period[48];     /* HOLDFAST_PERIOD=... */
    char            mark[1040];     /* HOLDFAST_MARK=... */
    char            listen_pid[24]; /* LISTEN_PID=..., which the command's process writes before its exec */
    struct lifeline lifeline;       /* its descriptors */
    _Atomic bool    drains;         /* the lock covers what the command leaves behind, even after a normal exit */
    _Atomic bool    foreground;     /* the command makes itself the terminal's foreground group */
    struct requests requests;       /* the guardian removes those that it has served */

    _Atomic int  group;          /* the command's process group, 0 before its start and after its end */
    _Atomic bool group_is_empty; /* its id may be another group's by now */
    _Atomic int  start_errno;    /* why the command could not start; ETIME: the deadline had passed */
    _Atomic bool lost;           /* the guardian acted on a lost or expired lock */
    _Atomic bool forced;         /* `run` signalled the command instead of the guardian */
};

struct guardian_plan {
    char *const          *argv;
    char *const          *envp;
    const struct signals *signals;
    int                   terminal; /* descriptor or -1 */
    int                   output;   /* the command's standard output; 0: inherited */
    struct hook           hook;
    struct witness        witness;
    bool                  forking;       /* --forking */
    bool                  has_strangers; /* `run` may have children that are neither helpers nor part of the job */
    enum loss_policy      policy;
    int64_t               grace_us;  /* from SIGTERM to SIGKILL */
    int64_t               margin_us; /* SIGKILL precedes the deadline by this much */
};

/* What the guardian reports through the socket. In the other direction, the socket only wakes the guardian. */
enum guardian_message_type : int {
    GUARDIAN_STARTED = 1, /* value: group */
    GUARDIAN_STOPPED,     /* value: signal that stopped the command */
    GUARDIAN_FROZEN,      /* LOSS_STOP has stopped the command */
    GUARDIAN_EXITED,      /* value: wait status of the command, which has left descendants */
    GUARDIAN_ENDED        /* value: wait status. If the guardian ended the command, no descendant is left. */
};

struct guardian_message {
    enum guardian_message_type type;
    int                        value;
};

struct guardian {
    struct guardian_page *page;
    pid_t                 pid;
    int                   socket;
};

/* Maps the shared page. This is a separate step because the command's environment points into the page. */
[[nodiscard]] bool guardian_map(struct guardian *guardian);

/* Forks the guardian. Returns false and sets errno on failure. */
[[nodiscard]] bool guardian_start(struct guardian *guardian, const struct guardian_plan *plan);

/* Instructs the guardian to start the command. */
void guardian_begin(struct guardian *guardian);

/* Reaps dead children other than the guardian. As a subreaper, `run` also adopts the orphans of children that it had
 * before its exec. */
void guardian_reap_others(const struct guardian *guardian);

/* Makes a request (requests.h). A termination signal kills a command that LOSS_STOP has stopped. */
void guardian_ask(struct guardian *guardian, int request);

/* Makes the guardian look at its requests and its children. */
void guardian_wake(const struct guardian *guardian);

/* Returns 1 for a message, 0 if none is pending, and -1 if the guardian is dead. */
[[nodiscard]] int guardian_receive(struct guardian *guardian, struct guardian_message *message);

/* Sends SIGKILL or SIGSTOP to the command's group when the guardian has failed to act in time. The guardian handles
 * processes outside the group as soon as it resumes, wherever it was interrupted. */
void guardian_force(struct guardian *guardian, int number);

/* Kills and reaps the guardian, and unmaps the page. The command must have exited or never started. */
void guardian_finish(struct guardian *guardian);

/* Takes over from a dead guardian: serves the requests that it has left, terminates the job's process groups, and
 * forwards signals until they are empty. A further termination signal cuts the grace period short and sets *stopped_by.
 * Returns the command's wait status. */
[[nodiscard]] int guardian_take_over(struct guardian *guardian, const struct guardian_plan *plan, int *stopped_by);

/* Returns when the guardian applies the loss policy, unless the deadline moves first. */
int64_t guardian_due_us(const struct guardian_plan *plan, const struct guardian_page *page);

/* The main loop of the guardian process. */
_Noreturn void guardian_loop(const struct guardian_plan *plan, struct guardian_page *page, int socket);

#endif

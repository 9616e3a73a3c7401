/* SPDX-License-Identifier: MIT */
/*
 * The *drain* is the time after the command's exit, in which `run` keeps the lock for the processes that remain. A
 * shell dies of SIGTERM at once, while the program that it has started may need minutes to shut down. And a script
 * may exit while the work that it has started in the background goes on.
 *
 * Unless they are a daemon of --forking that nobody has told to stop, these processes are *leftovers*. They may be idle
 * workers that never end, so `run` reports them, and with --kill-leftovers it ends those of a command that was
 * killed or stopped.
 */
#ifndef CLI_DRAIN_H
#define CLI_DRAIN_H

#include "common/leftovers.h"
#include "run/process/members.h"
#include "run/run.h"

enum drain_phase : uint8_t {
    DRAIN_BEFORE, /* the command runs */
    DRAIN_ACTIVE, /* it has exited, and `run` keeps the lock for the awaited members and for nested readers */
    DRAIN_OVER,   /* nothing is left to wait for, and the guardian has been asked to let the rest go */
};

/*
 * The members for which the lock is kept. The command's exit decides that. But a termination signal makes it
 * AWAITS_REMAINS in any phase, and then it stays so. Except with AWAITS_NONE, the guardian's page says `drains`.
 */
enum drain_awaits : uint8_t {
    AWAITS_NONE,       /* the command runs undisturbed, or has exited by itself and left no member */
    AWAITS_DAEMON,     /* of --forking. It is the job itself, so it is neither shown to other clients nor killed */
    AWAITS_BACKGROUND, /* leftovers of a command that has exited by itself. They are shown, but never killed */
    AWAITS_REMAINS,    /* leftovers of one that was stopped or killed. They are shown, and --kill-leftovers ends them */
};

struct drain {
    struct run       *run;
    struct members    members;
    pid_t             group; /* the command's */
    enum drain_phase  phase;
    enum drain_awaits awaits;
    int               stop;        /* the last termination signal that was forwarded, or 0; only with AWAITS_REMAINS */
    int64_t           surveyed_ms; /* how long the lock had been held at the last survey */
    int64_t           report_us;   /* when to say what is waited for; 0: never */

    /* For leftovers. */
    int64_t                 post_us; /* when to show them to other clients next */
    struct leftovers_notice notice;
    int64_t                 kill_us; /* when --kill-leftovers sends SIGKILL; 0: it has not seen them yet */
    bool                    killed;  /* it has done so, and has said so */
};

/* Call it before a termination signal is forwarded to the command's group. */
void drain_note_stop(struct drain *drain, int number);

/* The command has ended with this wait status, and has left descendants. `told`: its group was told to stop. */
void drain_begin(struct drain *drain, int status, bool told);

/* Forwards another signal to the members outside the command's group, if the drain waits for them. */
void drain_forward(struct drain *drain, int number);

/* Passes a stop on to members that it has not reached, and ends the drain when nothing is left to wait for. */
void drain_step(struct drain *drain);

/* Returns the time until the next step. The guardian reports the exit of the very last descendant at once. */
int drain_step_ms(const struct drain *drain);

void drain_finish(struct drain *drain);

#endif

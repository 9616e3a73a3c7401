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

struct drain {
    struct run    *run;
    struct members members;
    pid_t          group;       /* the command's */
    bool           active;      /* the command has exited, and the guardian has not let the rest go */
    bool           awaits;      /* all members are waited for, and not only nested readers */
    int            stop;        /* the last termination signal that was forwarded, or 0 */
    int64_t        surveyed_ms; /* how long the lock had been held at the last survey */
    int64_t        report_us;   /* when to say what is waited for; 0: never */

    bool                    has_leftovers; /* the awaited members are leftovers */
    bool                    killed;        /* --kill-leftovers has sent SIGKILL */
    int64_t                 kill_us;       /* when it does that; 0: the leftovers have not been seen yet */
    int64_t                 post_us;       /* when to show them to other clients next */
    struct leftovers_notice notice;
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

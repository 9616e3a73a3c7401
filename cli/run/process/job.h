/* SPDX-License-Identifier: MIT */
/*
 * The processes of the command: its process group, and descendants that left the group. The caller is a child
 * subreaper and adopts those when their parent exits. All functions are async-signal-safe.
 */
#ifndef CLI_RUN_JOB_H
#define CLI_RUN_JOB_H

#include <stdbool.h>
#include <sys/types.h>

struct job {
    pid_t group;          /* pid and process group id of the command; 0: not started */
    bool  leader_reaped;  /* the command itself has been reaped */
    bool  empty;          /* the group has no members, so its id may have been reused */
    int   last_status;    /* wait status of the last child that has ended */
    pid_t terminated[64]; /* adopted processes that have been sent SIGTERM */
    int   terminated_count;
};

/* Signals the process group. */
void job_signal(struct job *job, int number);

/* Sends SIGTERM once to each adopted process outside the group. */
void job_terminate_adopted(struct job *job);

/* Signals the process group and each child of the caller. */
void job_signal_all(struct job *job, int number);

/* Reaps children without blocking. Returns a pid and sets *status if the command exited or stopped, or if a process
 * that it has left in its group stopped. Otherwise returns 0, or -1 if no child, and so no descendant, is left. */
pid_t job_reap(struct job *job, int *status);

#endif

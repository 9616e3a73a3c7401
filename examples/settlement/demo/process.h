/* SPDX-License-Identifier: MIT */
#ifndef SETTLEMENT_PROCESS_H
#define SETTLEMENT_PROCESS_H

/* A set of child processes that run this program with other arguments. */
#include <stdint.h>
#include <sys/types.h>

#define PROCESSES_MAX 64

enum process_state { PROCESS_RUNNING, PROCESS_STOPPED, PROCESS_ENDED };

struct process {
    pid_t              pid;
    enum process_state state;
    int                exit_code;  /* once ended: the exit code, or 128 + signal */
    int64_t            stopped_ms; /* clock_ms() when it stopped */
};

struct processes {
    struct process list[PROCESSES_MAX];
    int            count;
};

/* Forks and runs this program again with these arguments. The child dies with its parent. */
void processes_start(struct processes *processes, const char *const arguments[]);

/* Updates the states without blocking. Returns each ended process once, or NULL if there is none. */
struct process *processes_reap(struct processes *processes);

int  processes_alive(const struct processes *processes);
void process_continue(struct process *process);

/* Kills and reaps the remaining processes. */
void processes_end(struct processes *processes);

#endif

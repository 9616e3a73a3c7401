/* SPDX-License-Identifier: MIT */
/* What /proc says of other processes. Any of them may end, or be hidden from this user. */
#ifndef CLI_PROCESS_H
#define CLI_PROCESS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/types.h>

#define ANCESTORS_MAX 1000 /* bounds a walk up the parents, whose ids may be reused meanwhile */

struct process {
    pid_t    pid, parent;
    char     program[17];              /* the kernel's name of the process; empty if it is unknown */
    uint64_t blocked, ignored, caught; /* masks of signals */
};

/* A list that grows. All zero: empty. */
struct pids {
    pid_t *at;
    size_t count, size;
};

/* Returns false if the list has the pid already, or if out of memory. */
bool pids_add(struct pids *pids, pid_t pid);
bool pids_have(const struct pids *pids, pid_t pid);
void pids_free(struct pids *pids);

static inline bool process_mask_has(uint64_t mask, int number)
{
    return (mask >> (number - 1) & 1) != 0;
}

/* Opens /proc/PID/`file` for reading, or returns NULL. */
FILE *process_open(pid_t pid, const char *file);

/* After a failure, *process has only the pid. */
[[nodiscard]] bool process_read(pid_t pid, struct process *process);

/* Adds the children of all threads, the oldest first. Returns false if /proc does not list them. */
bool process_add_children(pid_t pid, struct pids *children);

bool process_descends_from(pid_t pid, pid_t ancestor);

/* Returns whether the process sleeps in a kernel function with this text in its name. */
bool process_sleeps_in(pid_t pid, const char *function);

/* Returns whether the process runs one of these programs. The list ends with NULL. A script counts as its interpreter,
 * unless it is another user's. */
bool process_runs(const struct process *process, const char *const *programs);

#endif

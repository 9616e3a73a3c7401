/* SPDX-License-Identifier: MIT */
/*
 * Helper processes: the test program, started again in a role. A helper prints a line when it has reached the state
 * that the test needs. helpers_end() kills all of them.
 */
#ifndef HF_TESTS_STORES_SQLITE_HELPER_H
#define HF_TESTS_STORES_SQLITE_HELPER_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

typedef struct helper {
    pid_t pid;
    int   out;
} helper;

/* `args` has no argv[0], and ends with NULL. */
helper *helper_start(const char *const args[]);

/* Reads one line without its newline. Returns false at end of file. */
bool helper_line(helper *h, char *line, size_t size);

/* Sends a signal. Unless it is SIGSTOP or SIGCONT, waits for the exit and returns the status of waitpid(). */
int helper_signal(helper *h, int signal);

/* Waits for the exit and returns the status of waitpid(). */
int helper_wait(helper *h);

void helpers_end(void);

#endif

/* SPDX-License-Identifier: MIT */
/* A program run beside a test: it ends with the thread that started it, however that ends. */
#ifndef HF_TESTS_PROGRAM_H
#define HF_TESTS_PROGRAM_H

#include <sys/types.h>

/* Searches $PATH. The child exits with 127 if the program cannot be run. The caller exits if fork() fails. */
pid_t program_start(char *const argv[]);

/* Waits for the program. Returns its exit code, or 128 plus the signal number. */
int program_wait(pid_t pid);

#endif

/* SPDX-License-Identifier: MIT */
/* The helper processes of `run`: the guardian, the hook, the witness and the relay. Each has a socket to `run`. */
#ifndef CLI_HELPER_H
#define CLI_HELPER_H

#include <sys/types.h>

/* Like fork(). Each side gets its end of a non-blocking socket. The child has its own process group and blocks all
 * signals. */
pid_t helper_fork(const char *name, int *socket);

/* These two pass a number of 0 or more, and are async-signal-safe. helper_receive() returns -1 if the other side is
 * gone, or after the timeout (-1: none). */
void helper_send(int socket, int value);
int  helper_receive(int socket, int timeout_ms);

/* Kills and reaps a helper that has no work left, and closes the socket. */
void helper_end(pid_t pid, int socket);

#endif

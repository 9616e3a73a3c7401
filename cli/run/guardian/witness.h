/* SPDX-License-Identifier: MIT */
/*
 * The witness is a process inside the command's process group. A terminal sends Ctrl-C to that group alone, so nothing
 * else would show that a command which exits normally had been told to stop. `once` always has a witness, and `run`
 * has one on a terminal.
 */
#ifndef CLI_WITNESS_H
#define CLI_WITNESS_H

#include <sys/types.h>

#include "run/process/signals.h"

/* All zero: not started, and witness_invite() and witness_finish() do nothing. */
struct witness {
    pid_t pid;
    int   socket;
};

/* Forks the witness. Returns false and sets errno on failure. */
[[nodiscard]] bool witness_start(struct witness *witness, const struct signals *signals);

/* Waits until the witness has joined the caller's process group. Async-signal-safe. */
void witness_invite(const struct witness *witness);

/* Ends the witness. Returns the first termination signal that reached the group from outside, or 0. */
int witness_finish(struct witness *witness);

#endif

/* SPDX-License-Identifier: MIT */
/*
 * The lifeline kills the command's process group if `run` and the guardian die together, as after `pkill -9 holdfast`.
 * It is a pipe whose two ends only these processes have. The kernel closes one end first, and then sends the signal
 * that the other end has asked for. All functions are async-signal-safe.
 */
#ifndef CLI_LIFELINE_H
#define CLI_LIFELINE_H

#include <stdbool.h>
#include <sys/types.h>

/* All zero: not open. */
struct lifeline {
    int ends[2];
};

/* Returns false and sets errno on failure. */
[[nodiscard]] bool lifeline_open(struct lifeline *lifeline);

/* Names the group to kill; 0: none. */
void lifeline_tie(const struct lifeline *lifeline, pid_t group);

/* Closes the pipe, and kills nothing. */
void lifeline_close(struct lifeline *lifeline);

#endif

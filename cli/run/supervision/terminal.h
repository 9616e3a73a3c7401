/* SPDX-License-Identifier: MIT */
/*
 * Job control. The command has its own process group. That group is in the foreground while the command runs, and
 * holdfast's group is after the command has stopped or exited.
 *
 * If standard input and output are the terminal, the command starts in the foreground. In a pipeline (`holdfast run
 * ... | less`) it gets the terminal only when it stops on an attempt to read or configure it.
 */
#ifndef CLI_TERMINAL_H
#define CLI_TERMINAL_H

#include <stdbool.h>
#include <sys/types.h>
#include <termios.h>

struct terminal {
    int            fd; /* the controlling terminal, -1: none */
    bool           given;
    bool           foreground_at_start;
    bool           saved;
    struct termios modes; /* saved before the command got the terminal */
};

void terminal_open(struct terminal *terminal);
void terminal_close(struct terminal *terminal);

/* Returns true if holdfast's process group is in the foreground. */
bool terminal_is_foreground(const struct terminal *terminal);

/* Returns true if holdfast is in the foreground or has handed the terminal to the command. */
bool terminal_is_ours(const struct terminal *terminal);

/* Returns whether the command starts in the foreground, and if so saves the terminal modes. */
bool terminal_prepare(struct terminal *terminal);

void terminal_give(struct terminal *terminal, pid_t group);

/* Takes the terminal back. With `modes` it also restores the saved modes, which a killed command could not do. */
void terminal_take(struct terminal *terminal, pid_t group, bool modes);

#endif

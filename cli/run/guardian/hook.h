/* SPDX-License-Identifier: MIT */
/*
 * The script of --on-end. A small process waits beside the guardian and runs the script at most once: when `run` or
 * the guardian triggers it, or when both have died. It is no descendant of the guardian, so it survives the command.
 * Like the guardian, it keeps a claim in the embedded store alive.
 */
#ifndef CLI_HOOK_H
#define CLI_HOOK_H

#include <sys/types.h>

#include "run/process/signals.h"

enum hook_event {
    HOOK_ARM = 1, /* the command is about to start; without this event the script never runs */
    HOOK_EXITED,
    HOOK_LOST
};

/* All zero: there is no script, and the functions below do nothing. */
struct hook {
    pid_t pid;
    int   socket;
};

/* Forks the process. Call it before guardian_start(). Returns false and sets errno on failure. */
[[nodiscard]] bool hook_start(struct hook *hook, char *const *argv, char *const *envp, const struct signals *signals);

/* Async-signal-safe. */
void hook_send(const struct hook *hook, enum hook_event event);

/* Waits until the script has ended. Returns its wait status, or 0 if it did not run. */
[[nodiscard]] int hook_finish(struct hook *hook);

#endif

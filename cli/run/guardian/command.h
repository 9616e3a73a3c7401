/* SPDX-License-Identifier: MIT */
/* Executes the user's command. */
#ifndef CLI_COMMAND_H
#define CLI_COMMAND_H

#include "run/guardian/guardian.h"
#include "run/options/options.h"

/* Returns the current environment, whose passwords are already wiped, plus the variables that holdfast(1) lists. All
 * but the name point into the shared page and are filled in after the acquire. `notify` replaces NOTIFY_SOCKET=...,
 * unless it is NULL. Returns NULL if out of memory. */
char **command_environment(const struct run_options *options, const struct guardian_page *page, const char *notify);
void   command_environment_free(char **envp);

/* Runs in the guardian's child: creates a process group, restores the signals and calls exec. Async-signal-safe. */
_Noreturn void command_exec(const struct guardian_plan *plan, struct guardian_page *page, pid_t guardian);

#endif

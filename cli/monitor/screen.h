/* SPDX-License-Identifier: MIT */
/* The live view of `holdfast top`. The build chooses the implementation. */
#ifndef CLI_MONITOR_SCREEN_H
#define CLI_MONITOR_SCREEN_H

#include "monitor/options.h"

/* Opens the store, and shows it until the user quits. Returns the exit code. */
[[nodiscard]] int screen_run(struct monitor_options *options);

#endif

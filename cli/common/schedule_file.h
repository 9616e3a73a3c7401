/* SPDX-License-Identifier: MIT */
/* Reads the file of --schedule. */
#ifndef CLI_SCHEDULE_FILE_H
#define CLI_SCHEDULE_FILE_H

#include "common/schedule.h"

/* A NULL path gives a schedule without entries. Returns -1 to continue, or an exit code. In both cases the caller
 * finishes the schedule. */
[[nodiscard]] int schedule_load(struct schedule *schedule, const char *path);

#endif

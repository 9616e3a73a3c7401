/* SPDX-License-Identifier: MIT */
/*
 * Lets a thread sleep until the loop has work that its own thread is too busy for. Arming and disarming do not wake the
 * sleeper. Only Linux has this; elsewhere standby_open() fails, and the pool runs all blocking calls.
 */
#ifndef CLI_SERVE_STANDBY_H
#define CLI_SERVE_STANDBY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Returns false if a descriptor cannot be watched, as that of a regular file. */
bool standby_open(const int *fds, size_t count);

/* While it is armed, standby_wait() returns when a descriptor is readable, or at until_us, which is above 0. */
void standby_arm(int64_t until_us);
void standby_disarm(void);

/* May return spuriously. */
void standby_wait(void);

#endif

/* SPDX-License-Identifier: MIT */
/*
 * The file of --probe-file, in which `run` tells `holdfast probe` what it is doing. It has one word, and `run` holds a
 * lock of the kernel on it. So the word of a dead process counts for nothing.
 *
 * The length of the locked range is the grant's deadline in milliseconds, so a stopped process does not seem to lead
 * for ever.
 */
#ifndef CLI_PROBE_FILE_H
#define CLI_PROBE_FILE_H

#include <stdint.h>

/* PROBE_EXPIRED is never written: it is PROBE_RUNNING after the deadline. */
enum probe_state { PROBE_GONE, PROBE_CONNECTING, PROBE_WAITING, PROBE_RUNNING, PROBE_EXPIRED };

/* Returns the descriptor, or -1 after it has logged the reason. The state is PROBE_CONNECTING. */
[[nodiscard]] int probe_file_create(const char *path);

/* These do nothing if `fd` is -1. */
void probe_file_write(int fd, enum probe_state state);
void probe_file_set_deadline(int fd, int64_t deadline_us);

enum probe_state probe_file_read(const char *path);

#endif

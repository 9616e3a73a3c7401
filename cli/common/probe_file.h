/* SPDX-License-Identifier: MIT */
/*
 * The file of --probe-file, in which `run` tells `holdfast probe` what it is doing. It has one word, and `run` holds a
 * lock of the kernel on it. So the word of a dead process counts for nothing.
 */
#ifndef CLI_PROBE_FILE_H
#define CLI_PROBE_FILE_H

enum probe_state { PROBE_GONE, PROBE_CONNECTING, PROBE_WAITING, PROBE_RUNNING };

/* Returns the descriptor, or -1 after it has logged the reason. The state is PROBE_CONNECTING. */
int probe_file_create(const char *path);

/* Does nothing if `fd` is -1. */
void probe_file_write(int fd, enum probe_state state);

enum probe_state probe_file_read(const char *path);

#endif

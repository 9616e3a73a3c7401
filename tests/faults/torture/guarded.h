/* SPDX-License-Identifier: MIT */
/*
 * The resource that the locks guard: a counter in a file. A worker reads it, pauses and writes it, so two concurrent
 * workers lose an update. The counter checks fences. It remembers the highest fence of any read or write, and
 * rejects lower ones. Fence 0 is not checked.
 *
 * Each read or write is atomic, by a file lock that the kernel releases when its holder dies. The pair is not
 * atomic.
 */
#ifndef HF_TORTURE_GUARDED_H
#define HF_TORTURE_GUARDED_H

#include <stdbool.h>
#include <stdint.h>

typedef struct guarded_state {
    int64_t fence;    /* the highest seen */
    int64_t value;    /* the counter */
    int64_t accepted; /* accepted writes; exceeds `value` by the number of lost updates */
} guarded_state;

/* Opens or creates the counter. Returns a descriptor, or -1. */
int guarded_open(const char *path);

/* Both return false if the fence is rejected. */
bool guarded_read(int fd, int64_t fence, int64_t *value);
bool guarded_write(int fd, int64_t fence, int64_t value);

/* The write for stores without fences. After the deadline (CLOCK_BOOTTIME) it writes nothing and returns false. It
 * reads the clock under the file lock, so a holder that enters after the deadline sees the write. */
bool guarded_write_until(int fd, int64_t deadline_us, int64_t value);

guarded_state guarded_inspect(int fd);

#endif

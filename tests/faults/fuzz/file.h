/* SPDX-License-Identifier: MIT */
/* For readers that take a path. */
#ifndef HF_FUZZ_FILE_H
#define HF_FUZZ_FILE_H

#include <sys/mman.h>
#include <unistd.h>

#include "faults/fuzz/fuzz.h"

/* Returns the path of a file in memory, which has these bytes until the next call. */
static inline const char *fuzz_file(const uint8_t *data, size_t size)
{
    static int  fd = -1;
    static char path[32];

    if (fd < 0) {
        fd = memfd_create("input", MFD_CLOEXEC);
        snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    }
    NEED(ftruncate(fd, 0) == 0 && (size == 0 || pwrite(fd, data, size, 0) == (ssize_t)size));
    return path;
}

#endif

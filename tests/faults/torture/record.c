/* SPDX-License-Identifier: MIT */
/* The log of a run; see the header. */
#include "record.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

void record_write(int fd, const record *r)
{
    if (write(fd, r, sizeof(*r)) == (ssize_t)sizeof(*r))
        return;
    perror("record_write");
    _exit(3);
}

record *record_read(const char *path, size_t *count)
{
    struct stat st;
    record     *all = NULL;
    int         fd = open(path, O_RDONLY | O_CLOEXEC);

    *count = 0;
    if (fd < 0)
        return NULL;
    if (fstat(fd, &st) == 0 && st.st_size >= (off_t)sizeof(record))
        all = malloc((size_t)st.st_size);
    if (all && read(fd, all, (size_t)st.st_size) == st.st_size)
        *count = (size_t)st.st_size / sizeof(record);
    close(fd);
    return all;
}

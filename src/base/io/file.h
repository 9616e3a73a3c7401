/* SPDX-License-Identifier: MIT */
/* Reading a file that a URL names. It may be a pipe, whose writer can be late or absent. */
#ifndef HF_BASE_FILE_H
#define HF_BASE_FILE_H

#include <stdint.h>
#include <sys/types.h>

/* Sets the calling thread's deadline for reads; 0: none. The parsers of URLs read files, and know no client. */
void hf__file_set_deadline(int64_t deadline_us);

/* Like open() and read(), but only the read waits. It fails with ETIMEDOUT at the deadline, and never with EINTR. */
int     hf__file_open(const char *path);
ssize_t hf__file_read(int fd, void *bytes, size_t size);

#endif

/* SPDX-License-Identifier: MIT */
/* Waiting for descriptors. These waits do not count the time of a suspend; an alarm does. */
#ifndef HF_BASE_OS_POLL_H
#define HF_BASE_OS_POLL_H

#include <poll.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* poll() for wait_us, or without a limit if that is HF_NEVER_US. A negative time counts as 0. The POSIX variant rounds
 * it up to milliseconds. */
int hf__poll(struct pollfd *fds, size_t count, int64_t wait_us);

/* A set of descriptors that any thread may change while one thread waits for it. On Linux a change does not wake that
 * thread. */
typedef struct hf__poll_set hf__poll_set;

#define HF__POLL_SET_TAGS 16

/* macOS reports nothing about a descriptor that is not polled for input or output. So while the set has a member
 * without `input`, the POSIX variant reports this tag every 100 ms. The caller then examines those members itself. */
#define HF__POLL_SET_EXAMINE UINT64_MAX

/* Returns NULL and sets errno on failure. */
hf__poll_set *hf__poll_set_new(void);
void          hf__poll_set_free(hf__poll_set *set);

/* Reports `tag` while the descriptor has an error or has hung up, and with `input` also while it is readable. Returns
 * false if out of memory. */
bool hf__poll_set_add(hf__poll_set *set, int fd, bool input, uint64_t tag);

/* Call it before the descriptor is closed. A wait that is running may still report its tag. */
void hf__poll_set_remove(hf__poll_set *set, int fd);

/* Returns a descriptor that is readable while the set has a tag to report. The POSIX variant has none, and gives -1. */
int hf__poll_set_fd(const hf__poll_set *set);

/* Waits without a limit. Returns the number of tags, which may be 0. */
size_t hf__poll_set_wait(hf__poll_set *set, uint64_t tags[HF__POLL_SET_TAGS]);

#endif

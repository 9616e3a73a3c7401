/* SPDX-License-Identifier: MIT */
/* What the agent needs from its system: the standard streams, the clock and its parent. host_posix.c and
 * host_windows.c provide it. */
#ifndef CLI_SERVE_HOST_H
#define CLI_SERVE_HOST_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

bool host_reads_a_terminal(void);

/* Terminals and supervisors signal the whole group, while the application still works under its locks. */
void host_ignore_signals(void);

/* Prepares the streams, host_wait() and host_wake(). Returns false with errno on failure. */
bool host_prepare(void);

/* The library's clock, which runs during a suspend. */
int64_t host_now_us(void);

/* The time since 1970. */
int64_t host_wall_ms(void);

struct host_events {
    bool input;  /* host_read() has something to say */
    bool output; /* host_write() has room */
    bool client; /* the descriptor of hf_io_fd() is readable */
};

/* Sleeps until a wanted event, a wake or the end of the time. It may return early. Returns whether `input` and
 * `client` have come. */
struct host_events host_wait(struct host_events wanted, int client_fd, int timeout_ms);

/* Ends the current host_wait(), or the next one. Any thread may call it. */
void host_wake(void);

/* Like read() and write() on the standard streams. Where those would block, they fail with EAGAIN. */
ssize_t host_read(void *bytes, size_t size);
ssize_t host_write(const void *bytes, size_t count);

/* Gives the bytes that host_write() has taken a moment to leave the process. Returns true if that has made room. */
bool host_finish_writing(void);

/* Gives the application the end of its input. */
void host_hang_up(void);

/* Returns true if this process is the agent's parent. host_parent_has_died() may be called only after that. */
bool host_watch_parent(int64_t pid);
bool host_parent_has_died(void);

#endif

/* SPDX-License-Identifier: MIT */
/*
 * The relay copies the command's standard output to that of `holdfast once`, and records its beginning.
 *
 * It is a process for two reasons. A slow reader must not delay the supervision of the lock. And a background process
 * of the command may keep writing after `once` has exited.
 */
#ifndef CLI_RELAY_H
#define CLI_RELAY_H

#include <stdatomic.h>
#include <sys/types.h>

#include <holdfast.h>

#include "run/process/signals.h"

/* Shared memory, which the relay writes. */
struct relay_page {
    char         record[HF_RESULT_MAX];
    _Atomic int  length; /* of the record, with what background processes have added */
    _Atomic int  write_errno;
    _Atomic bool needed; /* a background process still has the pipe */
};

/* All zero: not started. */
struct relay {
    struct relay_page *page;
    pid_t              pid;
    int                socket;
    bool               recorded; /* the work is done, so the relay outlasts a stop until its reader has the rest */
    bool               flushed;  /* the output is written or lost, or no longer waited for */
    int                error;    /* then: 0 or an errno value */
};

/* Forks the relay. Returns the descriptor that the command writes to, or -1 with errno set. The caller closes it. */
[[nodiscard]] int relay_start(struct relay *relay);

/* Call it once, after the command has exited. Returns the length of page->record; HF_RESULT_MAX + 1 if the output was
 * longer; or -1 if the relay has died. It does not wait for the reader. */
[[nodiscard]] int relay_record(struct relay *relay);

/* Waits at most this long (-1: no limit) until the output is written, or a termination signal arrives. Returns 0,
 * ETIME if it may be called again, or another errno value. */
[[nodiscard]] int relay_flush(struct relay *relay, const struct signals *signals, int timeout_ms);

/* After the flush: waits at most this long for the output of background processes. Returns 0 or an errno value. */
[[nodiscard]] int relay_await_rest(struct relay *relay, int timeout_ms);

/* Waits until the reader has the command's output, or a termination signal arrives. Returns 0 or an errno value. */
[[nodiscard]] int relay_finish(struct relay *relay, const struct signals *signals);

#endif

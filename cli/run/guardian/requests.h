/* SPDX-License-Identifier: MIT */
/*
 * What `run` has asked the guardian to do. The requests are in the shared page, so making one cannot fail, and `run`
 * finds those that a dead guardian has not served. They are served in order. Like a signal, a request that is repeated
 * while it is pending counts once, at its later place.
 *
 * A request is removed only after it has been served. If the guardian is killed between the two steps, its last
 * request is therefore served twice. All functions are async-signal-safe.
 */
#ifndef CLI_GUARDIAN_REQUESTS_H
#define CLI_GUARDIAN_REQUESTS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* A request below GUARDIAN_START is the number of a standard signal to forward. */
enum {
    GUARDIAN_START = 32,
    GUARDIAN_LOST,   /* apply the loss policy now */
    GUARDIAN_LET_GO, /* after GUARDIAN_EXITED: the remaining descendants may run without the lock */
    GUARDIAN_REQUESTS
};

/* All zero: none is pending. */
struct requests {
    _Atomic uint64_t last;                      /* the place of the latest request */
    _Atomic uint64_t places[GUARDIAN_REQUESTS]; /* of each pending request; otherwise 0 */
};

/* Only one thread may call it. */
void requests_add(struct requests *requests, int request);

bool requests_have(const struct requests *requests, int request);

/* Calls `serve` for each pending request, and removes it. */
void requests_serve(struct requests *requests, void (*serve)(void *context, int request), void *context);

#endif

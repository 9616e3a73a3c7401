/* SPDX-License-Identifier: MIT */
/*
 * One wait or grant of the application. Each `valid` in a reply is a promise: until it ends, the agent releases that
 * grant only on request, or if the application is dead. All functions run under the agent's mutex.
 */
#ifndef CLI_SERVE_CLAIM_H
#define CLI_SERVE_CLAIM_H

#include <uthash.h>

#include "serve/calls.h"
#include "serve/handle.h"

enum state { WAITING, WITHDRAWING, HELD, LOST, RELEASING };

struct claim {
    struct call    call; /* first, so that a call is its claim */
    struct handle  handle;
    enum state     state;
    bool           is_once, has_fixed_lease;
    bool           is_kept;        /* it needs no pings until its lease ends */
    int64_t        id, release_id; /* of the requests; 0: no release was asked for */
    int64_t        release_wait_ms;
    int64_t        asked_us, promised_us;
    struct bytes   result;
    hf_error      *unchecked; /* an outcome that a second call is looking into */
    UT_hash_handle hh;

    struct change *changes;               /* see changes.h; the first is in progress */
    void (*on_idle)(struct claim *claim); /* called after the last change; may be NULL */
};

/* Returns NULL if no wait or grant has this id. */
struct claim *claim_find(const struct agent *agent, int64_t id);

/* How long a promise may be. It is 0 once the library has lost the grant. */
int64_t claim_left_ms(const struct claim *claim);

/* Makes a promise, and returns its `valid`, which counts from the request that came at asked_us. */
int64_t claim_promise(struct claim *claim, int64_t asked_us);

/* Makes a promise, and adds it to a reply, with the members that belong to it. */
void claim_describe_promise(struct claim *claim, int64_t asked_us);

/* Tells the application that a held grant is lost. */
void claim_report_loss(struct claim *claim);

#endif

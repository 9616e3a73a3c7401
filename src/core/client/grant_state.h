/* SPDX-License-Identifier: MIT */
/* The state of a held grant. grants/held_grant.h has its functions. */
#ifndef HF_CORE_GRANT_STATE_H
#define HF_CORE_GRANT_STATE_H

#include <stdbool.h>
#include <stdint.h>

#include <holdfast/store.h>

#include "base/heap.h"
#include "base/table.h"
#include "base/threads/thread.h"
#include "core/values/stamp.h"

struct hf_client;
struct hf_lock;
struct hf__once;
struct hf__unconfirmed;

enum hf__held_grant_state : unsigned char {
    HF__GRANT_CLAIM,    /* not granted yet: belongs to an acquire in progress */
    HF__GRANT_HELD,     /* granted, in the table */
    HF__GRANT_LOST,     /* expired or broken; in the table until its outermost release */
    HF__GRANT_RELEASED, /* out of the table: belongs to a release in progress */
};

/* The levels of a grant that were acquired through one handle. */
typedef struct hf__levels {
    struct hf__levels *next;
    struct hf_lock    *lock;          /* NULL: the handle is gone */
    bool               loss_reported; /* counted in lock->lost_count */
    unsigned           exclusive, shared;
} hf__levels;

typedef struct hf__held_grant {
    UT_hash_handle            hh;                /* by owner and name */
    UT_hash_handle            by_id;             /* by claim */
    struct hf__held_grant    *next_due;          /* links the batch that the renewer is collecting */
    hf__timer                 renewal_timer;     /* the next renewal or check */
    hf__timer                 deadline_timer;    /* fires at deadline_us */
    hf__timer                 retry_timer;       /* the next retry of the pending release */
    int64_t                   keep_until_us;     /* the end of the pending release's keep_ms; retries do not move it */
    unsigned                  retries;           /* of the pending release */
    bool                      pending_downgrade; /* the store has not confirmed a downgrade yet */
    bool                      pending_attempt;   /* an attempt precedes the pending release, to write a mark */
    struct hf_client         *client;
    hf_claim                  claim;
    hf__thread               *thread;      /* a reference; NULL: owned by a handle */
    struct hf__once          *once;        /* NULL: an ordinary lock */
    struct hf__held_grant    *partner;     /* while both are in the table; see extension.h */
    struct hf__unconfirmed   *unconfirmed; /* where a handle awaits the pending release, or NULL */
    hf__issue                 issue;
    int64_t                   granted_us;
    int64_t                   deadline_us;   /* local: counted from before the request was sent */
    int64_t                   hold_until_us; /* max_hold_ms; HF_NEVER_US: no bound */
    int64_t                   fixed_end_us;  /* the deadline if the store gives the whole lease that was asked for */
    int64_t                   min_hold_ms;
    int64_t                   store_lease_ms;  /* the longest lease that the store gives at a time */
    int64_t                   not_after_us;    /* store time until which an unanswered attempt may arrive; 0: none */
    int64_t                   leased_until_us; /* upper bound of the store's lease, even if replies were lost */
    int64_t                   requested_us;    /* for assertions: when the latest request for a lease was prepared */
    hf__levels                levels;          /* the list head, used by the first handle */
    unsigned                  refs;
    enum hf__held_grant_state state;
    bool                      fixed;          /* a fixed lease is checked but not renewed */
    bool                      notified;       /* a notification came after the last renewal was sent */
    bool                      attached;       /* made by hf_attach(): only an explicit release ends it in the store */
    bool                      detaching;      /* the request of hf_detach() is in flight */
    bool                      derived;        /* an extension's, on another name: no levels and no stats */
    bool                      optional;       /* no caller hears of a failure to write its mark */
    bool                      momentary;      /* it is released as soon as it is granted: contract 38 */
    int                       votes;          /* the number of servers that granted it */
    bool                      in_local_queue; /* counted in its local queue's live_grants */
    size_t                    key_len;
    char                      key[]; /* the owner's number, then the name with a NUL */
} hf__held_grant;

#endif

/* SPDX-License-Identifier: MIT */
/*
 * Holds: the grants that a client has, from the claim before its first attempt to the release. A hold knows its owner,
 * its levels (re-entrancy), its local deadline, and whether it was lost.
 *
 * All functions here run under the client's mutex, ask no store, and get the time from the caller.
 */
#ifndef HF_CORE_HELD_GRANT_H
#define HF_CORE_HELD_GRANT_H

#include <stdbool.h>
#include <stdint.h>

#include <holdfast/store.h>

#include "base/heap.h"
#include "base/table.h"
#include "base/thread.h"

struct hf_client;
struct hf_lock;

enum hf__held_grant_state {
    HF__GRANT_CLAIM,    /* not granted yet: belongs to an acquire in progress */
    HF__GRANT_HELD,     /* granted, in the table */
    HF__GRANT_LOST,     /* ended unasked, still in the table until its outermost release */
    HF__GRANT_RELEASED, /* out of the table: belongs to a release in progress */
};

/* One handle's share in the levels of a hold. */
typedef struct hf__levels {
    struct hf__levels *next;
    struct hf_lock    *lock;          /* NULL: freed */
    bool               loss_reported; /* of the loss */
    unsigned           exclusive, shared;
} hf__levels;

typedef struct hf__held_grant {
    UT_hash_handle         hh;             /* by owner and name */
    UT_hash_handle         by_id;          /* by claim */
    struct hf__held_grant *next_due;       /* the keeper's, while it gathers a batch */
    hf__timer              renewal_timer;  /* when it is to be renewed, or looked at */
    hf__timer              deadline_timer; /* at its deadline */
    hf__timer              retry_timer;    /* when its release, or downgrade, is to be delivered again */
    int64_t  keep_until_us; /* of that release: min_hold_ms counts from the first try, however late it gets through */
    unsigned retries;       /* of it */
    bool     pending_downgrade; /* it is a downgrade */
    struct hf_client *client;
    hf_claim          claim;
    hf__thread       *thread; /* a reference; NULL: owned by a handle */
    int64_t           fence;
    int64_t           granted_us;
    int64_t           deadline_us;   /* local: counted from before the request was sent */
    int64_t           hold_until_us; /* max_hold_ms; HF_NEVER_US: no bound */
    int64_t           min_hold_ms;
    int64_t           store_lease_ms;  /* what the store keeps of a lease at once, at most */
    int64_t           not_after_us;    /* store time until which an unanswered attempt may still arrive; 0: none */
    int64_t           leased_until_us; /* the store has it no longer than this, whatever was answered or lost */
    hf__levels        levels;          /* the outermost taker, and those nested in it */
    unsigned          refs;
    unsigned char     state;          /* enum hf__held_grant_state */
    bool              fixed;          /* a fixed lease: looked at, not renewed */
    bool              notified;       /* since it was last asked about: the answer to that may be older */
    int               votes;          /* by how many servers it was granted */
    bool              in_local_queue; /* counted by the line in which it was waited for: see line.h */
    size_t            key_len;
    char              key[]; /* the owner's number, then the name with a NUL */
} hf__held_grant;

/* A new hold with a fresh claim id, one reference, for this owner through this handle; NULL: no memory or randomness.
 * Its release can then be owed without any more memory. */
hf__held_grant *hf__held_grant_new(struct hf_lock *lock, uint64_t owner, hf__thread *thread);
hf__held_grant *hf__held_grant_ref(hf__held_grant *held);
void            hf__held_grant_unref(hf__held_grant *held);

hf__held_grant *hf__held_grant_find(struct hf_client *client, uint64_t owner, const char *name, size_t name_len);

/* The claim was granted by a verdict to a request that was sent at sent_us: into the table, the first level taken.
 * False: no memory. */
bool hf__held_grant_activate(hf__held_grant *held, const hf_verdict *verdict, int64_t sent_us, int64_t now_us);

/* A request is about to be sent, to be done by deadline_us, which may make the store keep the claim for lease_ms. */
void hf__held_grant_note_request(hf__held_grant *held, int64_t lease_ms, int64_t deadline_us);

/* The local deadline of a lease of lease_ms that was asked for at sent_us. */
int64_t hf__held_grant_deadline(const hf__held_grant *held, int64_t lease_ms, int64_t sent_us);

/* Adds a level through `lock`. False: no memory. Removes one again: false where there is none of that mode. */
bool hf__held_grant_enter(hf__held_grant *held, struct hf_lock *lock, int mode);
bool hf__held_grant_leave(hf__held_grant *held, struct hf_lock *lock, int mode);

/* The handle is about to be freed: its levels are gone, and nothing points to it any more. */
void hf__held_grant_detach(hf__held_grant *held, const struct hf_lock *lock);

bool     hf__held_grant_has_level(const hf__held_grant *held, const struct hf_lock *lock);
unsigned hf__held_grant_levels(const hf__held_grant *held, int mode);

/* Marks it lost when its deadline has passed; true where it is lost, now or before. */
bool hf__held_grant_is_lost(hf__held_grant *held, int64_t now_us);

/* It has ended unasked: tells every taker. Nothing where it is lost already. */
void hf__held_grant_mark_lost(hf__held_grant *held);

/* Lost, and its thread has ended: nobody will release it. Out of the table; the table's reference is gone. */
void hf__held_grant_abandon(hf__held_grant *held);

/* News about this claim, which may be held: the keeper looks after it now. */
void hf__held_grant_notify(struct hf_client *client, const hf_id *claim, int64_t now_us);

/* Out of the table and of the keeper's timers: what follows is a release. */
void hf__held_grant_end(hf__held_grant *held, int64_t now_us);

/* A renewal's answer to a request that was sent at sent_us. */
void hf__held_grant_renewed(hf__held_grant *held, const hf_renewal *renewal, int64_t sent_us, int64_t now_us);

/* The lease to ask for in a renewal now; 0: only look. */
int64_t hf__held_grant_renewal_ms(const hf__held_grant *held, int64_t now_us);

#endif

/* SPDX-License-Identifier: MIT */
/*
 * A held grant is the client's record of one claim, from before its first attempt until its release. It has an
 * owner, levels of re-entry and a local deadline.
 *
 * All functions run under the client's mutex. They send no request, and the caller passes in the time.
 */
#ifndef HF_CORE_HELD_GRANT_H
#define HF_CORE_HELD_GRANT_H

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

enum hf__held_grant_state {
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
    UT_hash_handle         hh;                /* by owner and name */
    UT_hash_handle         by_id;             /* by claim */
    struct hf__held_grant *next_due;          /* links the batch that the renewer is collecting */
    hf__timer              renewal_timer;     /* the next renewal or check */
    hf__timer              deadline_timer;    /* fires at deadline_us */
    hf__timer              retry_timer;       /* the next retry of the pending release */
    int64_t                keep_until_us;     /* the end of the pending release's keep_ms; retries do not move it */
    unsigned               retries;           /* of the pending release */
    bool                   pending_downgrade; /* the store has not confirmed a downgrade yet */
    bool                   pending_attempt;   /* an attempt precedes the pending release: a job's record */
    struct hf_client      *client;
    hf_claim               claim;
    hf__thread            *thread;  /* a reference; NULL: owned by a handle */
    struct hf__once       *once;    /* NULL: an ordinary lock */
    struct hf__held_grant *partner; /* links a job's grant and that of its period while both are in the table */
    hf__issue              issue;
    int64_t                granted_us;
    int64_t                deadline_us;   /* local: counted from before the request was sent */
    int64_t                hold_until_us; /* max_hold_ms; HF_NEVER_US: no bound */
    int64_t                fixed_end_us;  /* the deadline if the store gives the whole lease that was asked for */
    int64_t                min_hold_ms;
    int64_t                store_lease_ms;  /* the longest lease that the store gives at a time */
    int64_t                not_after_us;    /* store time until which an unanswered attempt may arrive; 0: none */
    int64_t                leased_until_us; /* upper bound of the store's lease, even if replies were lost */
    int64_t                requested_us;    /* for assertions: when the latest request for a lease was prepared */
    hf__levels             levels;          /* the list head, used by the first handle */
    unsigned               refs;
    unsigned char          state;          /* enum hf__held_grant_state */
    bool                   fixed;          /* a fixed lease is checked but not renewed */
    bool                   notified;       /* a notification came after the last renewal was sent */
    bool                   attached;       /* made by hf_attach(): only an explicit release ends it in the store */
    bool                   detaching;      /* the request of hf_detach() is in flight */
    bool                   derived;        /* a job's claim on another name: it has no levels, and stats omit it */
    int                    votes;          /* the number of servers that granted it */
    bool                   in_local_queue; /* counted in its local queue's live_grants */
    size_t                 key_len;
    char                   key[]; /* the owner's number, then the name with a NUL */
} hf__held_grant;

/* Creates a record with a new claim id and one reference, and reserves memory for a pending release. Returns NULL if
 * memory or random bytes are lacking. */
hf__held_grant *hf__held_grant_new(struct hf_lock *lock, uint64_t owner, hf__thread *thread);
hf__held_grant *hf__held_grant_new_derived(struct hf_lock *lock, const char *name, const hf_once_terms *terms,
                                           const char *note);
hf__held_grant *hf__held_grant_ref(hf__held_grant *held);
void            hf__held_grant_unref(hf__held_grant *held);

hf__held_grant *hf__held_grant_find(struct hf_client *client, uint64_t owner, const char *name, size_t name_len);

/* Records the store's grant: adds it to the table and takes the first level. The request was sent at sent_us.
 * Returns false if out of memory. */
bool hf__held_grant_activate(hf__held_grant *held, const hf_verdict *verdict, int64_t sent_us, int64_t now_us);

/* Joins a job's grant and that of its period. They are renewed alike from now on, and lost together. */
void hf__held_grant_pair(hf__held_grant *held, hf__held_grant *period);

/* These prepare and count a request for the claim. The attempt does not queue, and the caller sets its `marked`. */
void hf__held_grant_fill_attempt(hf__held_grant *held, hf_request *request, int64_t deadline_us, int64_t now_us);
void hf__held_grant_fill_release(hf__held_grant *held, hf_request *request, int64_t deadline_us);

/* For a claim whose only purpose is its mark. The first prepares its attempt, and the second takes the reply. It
 * returns false if the attempt is to be repeated; otherwise the mark is written, or counted as unrecorded. */
void hf__held_grant_fill_mark(hf__held_grant *held, hf_request *request, int64_t deadline_us, int64_t now_us);
bool hf__held_grant_mark_is_settled(hf__held_grant *held, const hf_request *attempt);

/* Returns the time until the local deadline, or 0 if the grant is not held. */
int64_t hf__held_grant_left_ms(const hf__held_grant *held, int64_t now_us);

/* The same, until the end of a fixed lease or of max_hold_ms. Returns HF_FOREVER without either. */
int64_t hf__held_grant_left_at_most_ms(const hf__held_grant *held, int64_t now_us);

/* Call when the claim may outlive the handle that owns its note. The store has the note by then. */
void hf__held_grant_drop_note(hf__held_grant *held);

/* Call before sending a request that may extend the store's lease. Updates leased_until_us. */
void hf__held_grant_note_request(hf__held_grant *held, int64_t lease_ms, int64_t deadline_us);

/* Returns the local deadline of a lease that was requested at sent_us. */
int64_t hf__held_grant_deadline(const hf__held_grant *held, int64_t lease_ms, int64_t sent_us);

/* Entering adds a level, and fails if out of memory. Leaving removes one, and fails if there is none of that mode. */
bool hf__held_grant_enter(hf__held_grant *held, struct hf_lock *lock, int mode);
bool hf__held_grant_leave(hf__held_grant *held, struct hf_lock *lock, int mode);

/* Drops the levels of a handle that is about to be freed, and all pointers to it. */
void hf__held_grant_unlink(hf__held_grant *held, const struct hf_lock *lock);

bool     hf__held_grant_has_level(const hf__held_grant *held, const struct hf_lock *lock);
unsigned hf__held_grant_levels(const hf__held_grant *held, int mode);

/* Sets the grant to lost if its deadline has passed. Returns true if the grant is lost. */
bool hf__held_grant_is_lost(hf__held_grant *held, int64_t now_us);

/* Reports the loss to every handle that has a level. Does nothing unless the grant is held. */
void hf__held_grant_set_lost(hf__held_grant *held);

/* Removes a lost grant whose owning thread has ended, and drops the table's reference. */
void hf__held_grant_abandon(hf__held_grant *held);

/* Handles a notification about a claim. If the claim is held, the renewer checks it at once. */
void hf__held_grant_notify(struct hf_client *client, const hf_id *claim, int64_t now_us);

/* Removes the grant from the table and the schedule. The caller then releases it in the store. */
void hf__held_grant_end(hf__held_grant *held, int64_t now_us);

/* Applies the reply to a renewal that was sent at sent_us. */
void hf__held_grant_renewed(hf__held_grant *held, const hf_renewal *renewal, int64_t sent_us, int64_t now_us);

/* Returns the lease that a renewal should request now; 0: only check that the claim exists. */
int64_t hf__held_grant_renewal_ms(const hf__held_grant *held, int64_t now_us);

/* Fills the caller's hf_grant, except for waited_us. */
void hf__held_grant_describe(hf__held_grant *held, int64_t now_us, hf_grant *grant);

#endif

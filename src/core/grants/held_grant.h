/* SPDX-License-Identifier: MIT */
/*
 * A held grant is the client's record of one claim, from before its first attempt until its release. It has an
 * owner, levels of re-entry and a local deadline.
 *
 * All functions run under the client's mutex. They send no request, and the caller passes in the time.
 */
#ifndef HF_CORE_HELD_GRANT_H
#define HF_CORE_HELD_GRANT_H

#include "core/client/grant_state.h"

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

/* Joins a grant and its partner (extension.h). They are renewed alike from now on, and lost together. */
void hf__held_grant_pair(hf__held_grant *held, hf__held_grant *partner);

/* These prepare and count a request for the claim. The attempt does not queue, and the caller sets its `marked`. */
void hf__held_grant_fill_attempt(hf__held_grant *held, hf_request *request, int64_t deadline_us, int64_t now_us);
void hf__held_grant_fill_release(hf__held_grant *held, hf_request *request, int64_t deadline_us);

/* For a claim whose only purpose is its mark. The first prepares its attempt, and the second takes the reply. It
 * returns false if the attempt is to be repeated; otherwise the mark is written, or counted as unrecorded. */
void hf__held_grant_fill_mark(hf__held_grant *held, hf_request *request, int64_t deadline_us, int64_t now_us);
bool hf__held_grant_settle_mark(hf__held_grant *held, const hf_request *attempt);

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
bool hf__held_grant_enter(hf__held_grant *held, struct hf_lock *lock, enum hf_mode mode);
bool hf__held_grant_leave(hf__held_grant *held, struct hf_lock *lock, enum hf_mode mode);

/* Drops the levels of a handle that is about to be freed, and all pointers to it. */
void hf__held_grant_unlink(hf__held_grant *held, const struct hf_lock *lock);

bool     hf__held_grant_has_level(const hf__held_grant *held, const struct hf_lock *lock);
unsigned hf__held_grant_levels(const hf__held_grant *held, enum hf_mode mode);
unsigned hf__held_grant_all_levels(const hf__held_grant *held);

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

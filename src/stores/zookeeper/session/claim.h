/* SPDX-License-Identifier: MIT */
/*
 * The table of claims. For each claim of the core it records the nodes that this client has, or may have, on the
 * server. It also tracks the lease, because the server knows only sessions. Call under the mutex.
 */
#ifndef HF_ZOOKEEPER_SESSION_CLAIM_H
#define HF_ZOOKEEPER_SESSION_CLAIM_H

#include "stores/zookeeper/session/claim_state.h"

hf__zk_claim *hf__zk_claim_find(hf__zk *zk, const hf_id *id);
hf__zk_claim *hf__zk_claim_make(hf__zk *zk, const hf_claim *claim); /* adds it; NULL: out of memory */
hf__zk_claim *hf__zk_claim_ref(hf__zk_claim *claim);
void          hf__zk_claim_unref(hf__zk_claim *claim);
void          hf__zk_claim_reset(hf__zk_claim *claim); /* forgets its nodes */

/* For a claim that has `once`, also if it got that after its grant (contract 30). Returns false if out of memory. */
bool hf__zk_claim_make_mark_paths(hf__zk *zk, hf__zk_claim *claim, const hf_claim *from);

/* Moves the claim to the current session, and forgets the nodes of an earlier one. */
void hf__zk_claim_enter_session(hf__zk *zk, hf__zk_claim *claim);

/* Reserves room in the session for this many nodes of the claim, in place of what it had. Returns false if there is
 * none. The servers end a session with one transaction that lists the paths of all its nodes. If that is too long for
 * them to read, they all stop, and do not start again. */
bool hf__zk_claim_reserve(hf__zk *zk, hf__zk_claim *claim, int64_t nodes);

/* Extends the lease to lease_ms from now. Never shortens it. */
void hf__zk_claim_extend(hf__zk *zk, hf__zk_claim *claim, int64_t lease_ms);
/* Sets the lease to end in left_ms, even if that shortens it. */
void hf__zk_claim_set_lease(hf__zk *zk, hf__zk_claim *claim, int64_t left_ms);
void hf__zk_claim_clear_lease(hf__zk *zk, hf__zk_claim *claim);

/* Records that the core was promised the grant for valid_ms. After that the core treats it as lost, even if the
 * lease runs longer. */
void hf__zk_claim_extend_validity(hf__zk *zk, hf__zk_claim *claim, int64_t valid_ms);

/* Call when the claim's timer fires. Returns true if the claim has expired, and otherwise rearms the timer. */
bool hf__zk_claim_check_expiry(hf__zk *zk, hf__zk_claim *claim, int64_t now_us);

bool    hf__zk_claim_is_granted(hf__zk *zk, hf__zk_claim *claim); /* and neither expired nor released */
int64_t hf__zk_claim_left_ms(const hf__zk_claim *claim);

void hf__zk_claim_set_node(hf__zk_claim *claim, const char *path);
bool hf__zk_claim_add_permit(hf__zk_claim *claim, const char *path);
bool hf__zk_claim_has_prefix(const hf__zk_claim *claim, const char *child);

/* True if `path` is in the claim's permit folder. */
bool hf__zk_claim_is_permit(const hf__zk_claim *claim, const char *path);

#endif

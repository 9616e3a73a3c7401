/* SPDX-License-Identifier: MIT */
/*
 * hf_force() removes a mark under a plain grant, and leaves that claim in the store, unrenewed. The handle's next
 * acquire goes on with the claim's id (contract 30), so no waiter enters between the two calls.
 *
 * All functions run under the client's mutex.
 */
#ifndef HF_CORE_FORCED_CLAIM_H
#define HF_CORE_FORCED_CLAIM_H

#include <stdbool.h>

#include "core/client/grant_state.h"

/* Takes a reference to the claim, in place of an earlier one. */
void hf__forced_claim_keep(hf_lock *lock, hf__held_grant *held);

/* Returns true if the new claim now stands for the forced one. It is released instead if the period has changed. */
bool hf__forced_claim_adopt(hf_lock *lock, hf__held_grant *held);

/* These start the release of a handle's claim, if it has one, and those of all handles. */
void hf__forced_claim_release(hf_lock *lock);
void hf__forced_claims_release(hf_client *client);

#endif

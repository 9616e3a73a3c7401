/* SPDX-License-Identifier: MIT */
/*
 * hf_force() removes a mark under a plain grant, and leaves that claim in the store, unrenewed. The handle's next
 * acquire goes on with the claim's id (contract 30), so no waiter enters between the two calls.
 *
 * Both functions run under the client's mutex, and do nothing unless the handle has such a claim.
 */
#ifndef HF_CORE_FORCED_CLAIM_H
#define HF_CORE_FORCED_CLAIM_H

#include <stdbool.h>

#include "core/client/grant_state.h"

/* Returns true if the new claim now stands for the forced one. It is released instead if the period has changed. */
bool hf__forced_claim_adopt(hf_lock *lock, hf__held_grant *held);

void hf__forced_claim_release(hf_lock *lock);

#endif

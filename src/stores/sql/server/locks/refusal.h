/* SPDX-License-Identifier: MIT */
/*
 * The verdict of an attempt that is refused, and what will wake its waiter.
 *
 * A waiter is *quiet* for the first three quarters of the time until its next timed attempt. An attempt that comes in
 * that time must have been caused by a notification, so the claim probably fits.
 */
#ifndef HF_STORES_DATABASE_REFUSAL_H
#define HF_STORES_DATABASE_REFUSAL_H

#include "stores/sql/server/locks/attempt_state.h"

/* Refuses the claim by the queue that was read, and registers its waiter. `place` is NULL if the claim was not queued.
 * Returns true if its predecessor has left since that read, in which case the verdict asks for an attempt at once. */
bool hf__db_refuse(hf__db_attempt_state *op, const hf__place *place);

/* Refuses a claim that stays in its place (stay.h). What was to wake it still will. */
void hf__db_refuse_staying(hf__db_attempt_state *op);

/* Whether a wake caused the claim's attempt, as opposed to the retry timer, so that it probably fits. Never true for
 * permits: such a waiter is also woken when it only becomes the first. */
[[nodiscard]] bool hf__db_was_woken(hf__db *db, const hf_claim *claim);

/* The waiter has not entered after its wake, so its next attempt must read the queue. */
void hf__db_forget_wake(hf__db_attempt_state *op);

/* Call it when the attempt has its verdict. */
void hf__db_unregister_unless_queued(hf__db_attempt_state *op);

#endif

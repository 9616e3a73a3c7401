/* SPDX-License-Identifier: MIT */
/*
 * A server that restarts may forget a grant, and its holder works on until its next renewal. So a waiter that has seen
 * that holder sits out the rest of its lease. The time counts from the restart, because the holder may have renewed
 * since the waiter last looked.
 *
 * The waiter's attempts go on meanwhile. If one is granted, the waiter keeps the grant without reporting it, which
 * keeps newcomers out too. If one meets the same holder again, the server has not forgotten it, and the wait is an
 * ordinary one again.
 */
#ifndef HF_REDIS_RESTART_H
#define HF_REDIS_RESTART_H

#include "stores/redis/locks/operation_state.h"

/* Call when an attempt was refused. `left_ms` is negative if the blocker's lock never expires. */
void hf__restart_note_blocker(hf__operation *op, const redisReply *owner, int64_t left_ms);

/* Call when an attempt was granted. Returns for how long the grant must not be reported, or 0. */
int64_t hf__restart_delay_ms(hf__operation *op);

#endif

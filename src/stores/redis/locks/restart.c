/* SPDX-License-Identifier: MIT */
/* Sitting out a lease after a restart. See restart.h. */
#include "stores/redis/locks/restart.h"

#include "base/table.h"
#include "base/time/clock.h"

static int64_t rest_ms(const hf__operation *op)
{
    const hf_claim *claim = op->request->claim;
    int64_t         restarted_us = atomic_load(&op->routed.node->endpoint.restarted_us);

    if (claim->blocker.seen_us == 0 || claim->blocker.seen_us >= restarted_us)
        return 0;
    return hf__ms_until(hf__after_ms(restarted_us, claim->blocker.left_ms), hf__now_us());
}

void hf__restart_note_blocker(hf__operation *op, const redisReply *owner, int64_t left_ms)
{
    hf_claim *claim = op->request->claim;
    unsigned  id = 0;

    if (!op->request->attempt.queue || op->store->config.is_redlock_server) /* there, a restarted server has no vote */
        return;
    if (owner->type == REDIS_REPLY_STRING)
        HASH_VALUE(owner->str, owner->len, id);
    if (id != claim->blocker.id && rest_ms(op) > 0)
        return;
    claim->blocker.id = id;
    claim->blocker.seen_us = hf__now_us();
    claim->blocker.left_ms = left_ms >= 0 && left_ms < HF_LEASE_MAX_MS ? left_ms : claim->lease_ms;
}

int64_t hf__restart_delay_ms(hf__operation *op)
{
    hf_claim *claim = op->request->claim;
    int64_t   delay_ms = rest_ms(op);

    if (delay_ms == 0 && claim->blocker.seen_us != 0)
        claim->blocker.seen_us = 0;
    return delay_ms;
}

/* SPDX-License-Identifier: MIT */
/* See session_validity.h. */
#include "stores/zookeeper/session/session_validity.h"

#include <sys/param.h>

#include "base/time/clock.h"
#include "stores/zookeeper/session/operation.h"

#define HALF_TICK_DIVISOR 4 /* half a tick is at most this part of the session timeout */
#define SPACING_DIVISOR 64  /* heartbeats closer than this part of it count as one */
#define RENEWALS 3          /* the core's, in the part of a lease that precedes the holder's grace */
#define GRACE_DIVISOR 3     /* the grace is at most this part of a lease */

static int64_t session_fraction_us(const hf__zk *zk, int64_t divisor)
{
    return zk->session_ms * HF_US_PER_MS / divisor;
}

void hf__zk_record_connect(hf__zk *zk, int64_t start_us)
{
    zk->connect_start_us = start_us;
    zk->heartbeat_count = 0;
    zk->round_trip_us = hf__now_us() - start_us;
}

void hf__zk_record_heartbeat(hf__zk *zk, int64_t from_us)
{
    hf__zk_heartbeat *heartbeat;

    zk->round_trip_us = MIN(zk->round_trip_us, hf__now_us() - from_us);
    if (zk->heartbeat_count > 0) {
        heartbeat = &zk->heartbeats[(zk->heartbeat_count - 1) % HF__ZK_HEARTBEATS];
        if (from_us < heartbeat->from_us + session_fraction_us(zk, SPACING_DIVISOR))
            return;
    }
    heartbeat = &zk->heartbeats[zk->heartbeat_count++ % HF__ZK_HEARTBEATS];
    heartbeat->from_us = from_us;
    heartbeat->until_us = hf__now_us();
}

int64_t hf__zk_validity_max_ms(const hf__zk *zk)
{
    return zk->session_ms - zk->session_ms / HALF_TICK_DIVISOR;
}

int64_t hf__zk_validity_ms(const hf__zk_op *op)
{
    const hf__zk *zk = op->zk;
    int64_t       reported_us = op->committed_us - session_fraction_us(zk, HALF_TICK_DIVISOR);
    int64_t       counted_us = zk->connect_start_us;

    if (op->committed_us < zk->connect_start_us)
        return 0;
    for (unsigned i = 0; i < MIN(zk->heartbeat_count, HF__ZK_HEARTBEATS); i++)
        if (zk->heartbeats[i].until_us <= reported_us)
            counted_us = MAX(counted_us, zk->heartbeats[i].from_us);
    return MIN(hf__ms_until(hf__after_ms(counted_us, zk->session_ms), op->begun_us), hf__zk_validity_max_ms(zk));
}

/* The renewal comes as much earlier as the validity is short, so the holder survives the same outage. */
int64_t hf__zk_validity_again_ms(const hf__zk_op *op, int64_t validity_ms, int64_t lease_ms)
{
    const hf_store_env *env = op->zk->base.env;
    int64_t             whole_ms = MIN(lease_ms, hf__zk_validity_max_ms(op->zk));
    int64_t             grace_ms = MIN(env->watchdog_ms - RENEWALS * env->renew_ms, whole_ms / GRACE_DIVISOR);
    int64_t             usual_ms = (whole_ms - grace_ms) / RENEWALS;
    int64_t             after_ms = MAX(usual_ms - (whole_ms - validity_ms), usual_ms / 3);

    return MAX(hf__ms_until(hf__after_ms(op->begun_us, after_ms), hf__now_us()), 1);
}

/* SPDX-License-Identifier: MIT */
/* See lease.h. */
#include "stores/etcd/session/lease.h"

#include <sys/param.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "stores/etcd/net/errors.h"

#define SLACK_DIVISOR 20 /* a shared lease is longer than needed by this fraction, up to SLACK_MAX_MS */
#define SLACK_MAX_MS 60000
#define ROUNDING_MS 2000

enum { GRANT_TTL = 1, REQUEST_ID = 1, REPLY_ID = 2, REPLY_TTL = 3, REPLY_GRANTED_TTL = 4 };

static int call(hf__etcd_op *op, const char *method, int field, int64_t value)
{
    hf__pb_add_int(&op->call.request, field, value);
    return hf__etcd_channel_call(&op->etcd->channel, method, &op->call);
}

static int64_t reply_ms(const hf__etcd_op *op, int field)
{
    int64_t seconds = hf__pb_int(op->call.reply, field);

    return seconds < 0 ? -1 : MIN(seconds, INT32_MAX) * 1000;
}

int hf__etcd_lease_grant(hf__etcd_op *op, int64_t ttl_ms, hf__etcd_lease *lease)
{
    int64_t sent_us = hf__now_us();
    int     status = call(op, HF__ETCD_METHOD("Lease/LeaseGrant"), GRANT_TTL, (ttl_ms + 999) / 1000);

    *lease = (hf__etcd_lease){hf__pb_int(op->call.reply, REPLY_ID), reply_ms(op, REPLY_TTL), sent_us,
                              hf__etcd_term(op->call.reply)};
    if (status == HF_OK && (lease->id == 0 || lease->ttl_ms < ttl_ms))
        return hf__fail(op->call.err, HF_EREFUSED,
                        "the server did not grant the requested lease; check that it is etcd");
    return status;
}

int hf__etcd_lease_revoke(hf__etcd_op *op, int64_t id)
{
    return call(op, HF__ETCD_METHOD("Lease/LeaseRevoke"), REQUEST_ID, id);
}

int hf__etcd_lease_keep_alive(hf__etcd_op *op, int64_t id, bool *alive)
{
    int status = call(op, HF__ETCD_METHOD("Lease/LeaseKeepAlive"), REQUEST_ID, id);

    *alive = reply_ms(op, REPLY_TTL) > 0;
    return status;
}

int hf__etcd_lease_left(hf__etcd_op *op, int64_t id, int64_t *left_ms)
{
    int status = call(op, HF__ETCD_METHOD("Lease/LeaseTimeToLive"), REQUEST_ID, id);

    op->term = hf__etcd_term(op->call.reply);
    *left_ms = MIN(reply_ms(op, REPLY_TTL), reply_ms(op, REPLY_GRANTED_TTL));
    return status;
}

static int64_t with_slack(int64_t ttl_ms)
{
    return ttl_ms + MIN(ttl_ms / SLACK_DIVISOR, SLACK_MAX_MS);
}

hf__etcd_lease hf__etcd_shared_lease_find(hf__etcd *etcd, int64_t ttl_ms)
{
    hf__etcd_lease found = {0};

    pthread_mutex_lock(&etcd->mutex);
    for (size_t i = 0; i < HF__ETCD_SHARED_LEASES && found.id == 0; i++) {
        const hf__etcd_lease *lease = &etcd->shared_leases[i];
        int64_t               left_ms = hf__ms_until(hf__after_ms(lease->from_us, lease->ttl_ms), hf__now_us());
        if (left_ms >= ttl_ms && left_ms <= with_slack(ttl_ms) + ROUNDING_MS)
            found = *lease;
    }
    pthread_mutex_unlock(&etcd->mutex);
    return found;
}

int hf__etcd_shared_lease(hf__etcd_op *op, int64_t ttl_ms, hf__etcd_lease *lease)
{
    hf__etcd *etcd = op->etcd;
    int       status;

    *lease = hf__etcd_shared_lease_find(etcd, ttl_ms);
    if (lease->id != 0)
        return HF_OK;
    if ((status = hf__etcd_lease_grant(op, with_slack(ttl_ms), lease)) != HF_OK)
        return status;
    pthread_mutex_lock(&etcd->mutex);
    memmove(etcd->shared_leases + 1, etcd->shared_leases, sizeof etcd->shared_leases - sizeof *lease);
    etcd->shared_leases[0] = *lease;
    pthread_mutex_unlock(&etcd->mutex);
    return HF_OK;
}

bool hf__etcd_forget_gone_lease(hf__etcd_op *op, int status)
{
    if (status >= 0 || !hf__etcd_refused_with(op->call.err, HF__GRPC_NOT_FOUND))
        return false;
    pthread_mutex_lock(&op->etcd->mutex);
    memset(op->etcd->shared_leases, 0, sizeof op->etcd->shared_leases);
    pthread_mutex_unlock(&op->etcd->mutex);
    return true;
}

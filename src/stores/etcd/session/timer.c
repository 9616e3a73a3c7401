/* SPDX-License-Identifier: MIT */
/* See timer.h. */
#include "stores/etcd/session/timer.h"

#include <sys/param.h>

#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "stores/etcd/session/claim.h"
#include "stores/etcd/session/lease.h"
#include "stores/etcd/session/session.h"

#define RETRY_MS 100
#define REFUSED_RETRY_MS 1000
#define SIGN_OFF_MAX_MS 5000
#define LINGER_MS 100 /* a closing client waits for keys that expire this soon; their leases would take seconds */

/* A slow keepalive counts for as long as the session lasts. */
static int keep_session_alive(hf__etcd *etcd)
{
    hf__etcd_session session = hf__etcd_session_now(etcd);
    int64_t          useful_ms = hf__etcd_session_validity_ms(&session, session.lease.id);
    hf_error         err;
    hf__etcd_op      op =
        hf__etcd_op_make(etcd, hf__after_ms(hf__now_us(), MAX(etcd->env->server_timeout_ms, useful_ms)), &err);
    int status = hf__etcd_session_renew(&op, false);

    hf__etcd_op_finish(&op);
    return status;
}

int64_t hf__etcd_timer_step(void *arg)
{
    hf__etcd       *etcd = arg;
    int             status = keep_session_alive(etcd);
    hf_error        err;
    hf__etcd_op     op = hf__etcd_op_make(etcd, hf__after_ms(hf__now_us(), etcd->env->server_timeout_ms), &err);
    hf__etcd_claim *claim = status == HF_OK ? hf__etcd_claim_take_expired(etcd, hf__now_us()) : NULL;
    hf__timer      *first;
    int64_t         next_us;

    if (claim != NULL)
        status = hf__etcd_claim_remove(&op, claim, NULL);
    hf__etcd_claim_return(&op, claim);
    hf__etcd_op_finish(&op);

    pthread_mutex_lock(&etcd->mutex);
    first = hf__heap_top(&etcd->expiries);
    next_us = MIN(hf__etcd_session_due_us(&etcd->session), first != NULL ? first->at_us : HF_NEVER_US);
    if (status != HF_OK)
        next_us = hf__after_ms(hf__now_us(), status == HF_EUNREACHABLE ? RETRY_MS : REFUSED_RETRY_MS);
    etcd->timer_us = next_us;
    pthread_mutex_unlock(&etcd->mutex);
    return next_us;
}

/* A claim that is not in the heap is being deleted right now. */
static bool expires_by(hf__etcd *etcd, int64_t by_us)
{
    const hf__timer *first = hf__heap_top(&etcd->expiries);

    return HASH_COUNT(etcd->claims) > etcd->expiries.count || (first != NULL && first->at_us <= by_us);
}

void hf__etcd_sign_off(hf__etcd *etcd)
{
    int64_t     now_us = hf__now_us();
    int64_t     deadline_us = hf__after_ms(now_us, MIN(etcd->env->server_timeout_ms / 4, SIGN_OFF_MAX_MS));
    int64_t     lease = hf__etcd_session_now(etcd).lease.id;
    hf_error    err;
    hf__etcd_op op = hf__etcd_op_make(etcd, deadline_us, &err);
    bool        revoked = lease != 0 && hf__etcd_lease_revoke(&op, lease) == HF_OK;

    hf__etcd_op_finish(&op);
    pthread_mutex_lock(&etcd->mutex);
    while (revoked && expires_by(etcd, hf__after_ms(now_us, LINGER_MS)) && hf__now_us() < deadline_us)
        hf__cond_wait_until(&etcd->claim_returned, &etcd->mutex, deadline_us);
    pthread_mutex_unlock(&etcd->mutex);
}

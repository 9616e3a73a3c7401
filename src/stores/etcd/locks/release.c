/* SPDX-License-Identifier: MIT */
/* The release. A plain release only deletes, so it works while the database is full. */
#include "base/time/clock.h"
#include "stores/etcd/locks/locks.h"
#include "stores/etcd/locks/once.h"
#include "stores/etcd/locks/token.h"
#include "stores/etcd/session/lease.h"
#include "stores/etcd/session/overdue.h"

/* The key keeps its place in the queue. */
static int downgrade(hf__etcd_op *op, hf__etcd_claim *claim, bool *found)
{
    claim->value.mode = HF_MODE_SHARED;
    claim->value.lease_ms = hf__ms_until(claim->expires_us, hf__now_us());
    return hf__etcd_claim_write(op, claim, &claim->value, claim->lease, found);
}

/* The key moves to a lease of its own, and so outlives the client. While the client is open, its timer deletes the key
 * on time. */
static int keep(hf__etcd_op *op, hf__etcd_claim *claim, int64_t keep_ms, bool *found)
{
    hf__etcd_lease lease;
    int            status;

    claim->value.state = HF__ETCD_KEPT;
    claim->value.lease_ms = keep_ms;
    claim->expires_us = hf__after_ms(hf__now_us(), keep_ms);
    if ((status = hf__etcd_lease_grant(op, keep_ms, &lease)) != HF_OK)
        return status;
    hf__etcd_record_end(op, &claim->value, &lease);
    return hf__etcd_claim_write(op, claim, &claim->value, lease.id, found);
}

static int release(hf__etcd_op *op, hf_request *request, hf__etcd_claim *claim)
{
    bool held = hf__etcd_claim_is_held(claim), *found = &request->verdict.found;

    if (request->release.complete)
        return hf__etcd_complete(op, request, claim);
    /* A refusal, as by a full database, leaves the try as it was counted and must not keep the name taken. */
    if (request->release.try_end != HF_TRY_NONE && hf__etcd_end_try(op, request, claim) == HF_EUNREACHABLE)
        return HF_EUNREACHABLE;
    if (claim == NULL)
        return HF_OK;
    if (request->release.to_shared)
        return held ? downgrade(op, claim, found) : HF_OK;
    if (request->release.keep_ms > 0 && (held || claim->value.state == HF__ETCD_KEPT))
        return keep(op, claim, request->release.keep_ms, found);
    return hf__etcd_claim_remove(op, claim, found);
}

/* A claim that this client does not know may be detached. */
static int release_token(hf__etcd_op *op, hf_request *request)
{
    hf__etcd_claim *claim;
    int             status = hf__etcd_token_adopt(op, request->claim, &claim);

    if (status == HF_OK)
        status = release(op, request, claim);
    if (claim == NULL)
        return status;
    if (claim->finished)
        (void)hf__etcd_lease_revoke(op, claim->lease); /* it has no key now, so a failure does no harm */
    claim->finished = claim->moved = true;
    hf__etcd_claim_return(op, claim);
    return status;
}

int hf__etcd_release(hf__etcd_op *op, hf_request *request)
{
    hf__etcd_claim *claim;
    int             status = hf__etcd_claim_take(op, &request->claim->id, &claim);

    if (status == HF_OK)
        status = claim != NULL ? release(op, request, claim) : release_token(op, request);
    hf__etcd_claim_return(op, claim);
    return status;
}

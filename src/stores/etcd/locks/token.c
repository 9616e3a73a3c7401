/* SPDX-License-Identifier: MIT */
/* See token.h. */
#include "stores/etcd/locks/token.h"

#include <sys/param.h>

#include "base/time/clock.h"
#include "stores/etcd/session/lease.h"
#include "stores/etcd/session/overdue.h"

/* The server rounds the rest of a lease down to seconds. With this margin, it never reports 0 for a valid token. */
#define MARGIN_MS 1000

typedef struct token {
    hf__etcd_entry *entry; /* NULL: the grant has ended */
    hf__etcd_key    key;
    int64_t         left_ms;
} token;

/* The writer's wall clock supplies the fraction of a second, but only if it agrees with the server. */
static int64_t refine(const hf__etcd_value *value, int64_t server_ms)
{
    int64_t estimate_ms = value->holder.left_ms;

    return MIN(server_ms, estimate_ms > 0 && estimate_ms > server_ms - 3 * MARGIN_MS ? estimate_ms : value->lease_ms);
}

static int find(hf__etcd_op *op, const hf_claim *claim, token *t)
{
    int             status = hf__etcd_fetch_queue(op, claim->name);
    hf__etcd_entry *entry = status == HF_OK ? hf__etcd_queue_find(&op->queue, &claim->id) : NULL;
    int64_t         server_ms, limit_ms;

    *t = (token){.entry = NULL};
    if (entry == NULL || entry->value.state != HF__ETCD_DETACHED)
        return status;
    if ((status = hf__etcd_lease_left(op, entry->lease, &server_ms)) != HF_OK)
        return status;
    if ((limit_ms = hf__etcd_limit_to_end(op, &entry->value, server_ms)) <= 0)
        return HF_OK;
    t->entry = entry;
    t->left_ms = refine(&entry->value, limit_ms);
    hf__etcd_claim_key(&t->key, op->etcd->config.folder, claim->name, entry->suffix);
    return HF_OK;
}

/* A lease's TTL cannot change, so the key moves to a new lease. *moved is false if another client was faster. */
static int move(hf__etcd_op *op, token *t, int64_t lease_ms, bool *moved)
{
    hf__etcd_lease lease;
    int            status;

    if ((status = hf__etcd_lease_grant(op, lease_ms + MARGIN_MS, &lease)) != HF_OK)
        return status;
    t->entry->value.lease_ms = lease_ms;
    hf__etcd_record_end(op, &t->entry->value, &lease);
    hf__etcd_if_modified(&op->call.request, t->key.text, t->entry->modified);
    hf__etcd_put_value(&op->call.request, t->key.text, lease.id, &t->entry->value);
    status = hf__etcd_commit(op);
    *moved = hf__etcd_succeeded(op->call.reply);
    if (*moved)
        (void)hf__etcd_lease_revoke(op, t->entry->lease); /* it has no key now, so a failure does no harm */
    return status;
}

/* Makes the grant last at least lease_ms from the start of the request, and reports it in a verdict. */
static int extend(hf__etcd_op *op, const hf_claim *claim, int64_t lease_ms, hf_verdict *verdict)
{
    token t;
    int   status;

    while ((status = find(op, claim, &t)) == HF_OK && t.entry != NULL) {
        verdict->lease_ms = MAX(t.left_ms, lease_ms);
        verdict->found = t.left_ms > lease_ms;
        if (verdict->found || (status = move(op, &t, lease_ms, &verdict->found)) != HF_OK || verdict->found)
            break;
    }
    return status;
}

static int detach(hf__etcd_op *op, hf__etcd_claim *claim, int64_t lease_ms, hf_verdict *verdict)
{
    hf__etcd_value value = claim->value;
    hf__etcd_lease lease;
    int            status;

    value.state = HF__ETCD_DETACHED;
    value.lease_ms = MAX(lease_ms, hf__ms_until(claim->expires_us, hf__now_us()));
    if ((status = hf__etcd_lease_grant(op, value.lease_ms + MARGIN_MS, &lease)) != HF_OK)
        return status;
    hf__etcd_record_end(op, &value, &lease);
    status = hf__etcd_claim_write(op, claim, &value, lease.id, &verdict->found);
    claim->finished = verdict->found;
    verdict->lease_ms = value.lease_ms;
    return status;
}

int hf__etcd_detach(hf__etcd_op *op, hf_request *request)
{
    hf__etcd_claim *claim;
    int             status = hf__etcd_claim_take(op, &request->claim->id, &claim);

    if (status == HF_OK && claim == NULL)
        return extend(op, request->claim, request->claim->lease_ms, &request->verdict);
    if (hf__etcd_claim_is_held(claim))
        status = detach(op, claim, request->claim->lease_ms, &request->verdict);
    hf__etcd_claim_return(op, claim);
    return status;
}

int hf__etcd_attach(hf__etcd_op *op, hf_request *request)
{
    token t;
    int   status = find(op, request->claim, &t);

    request->verdict.found = t.entry != NULL;
    request->verdict.lease_ms = t.left_ms;
    return status;
}

int hf__etcd_token_renew(hf__etcd_op *op, hf_renewal *renewal)
{
    hf_verdict verdict = {.found = false};
    int        status = extend(op, renewal->claim, renewal->lease_ms, &verdict);

    if (status == HF_OK)
        renewal->answer = !verdict.found          ? HF_RENEWAL_GONE
                          : renewal->lease_ms > 0 ? HF_RENEWAL_RENEWED
                                                  : HF_RENEWAL_HELD;
    return status;
}

int hf__etcd_token_adopt(hf__etcd_op *op, const hf_claim *requested, hf__etcd_claim **claim)
{
    token t;
    int   status = find(op, requested, &t);

    *claim = NULL;
    if (t.entry == NULL)
        return status;
    *claim = hf__etcd_claim_adopt(op->etcd, t.key.text, t.entry->modified, t.left_ms);
    if (*claim == NULL)
        return hf__etcd_no_memory(op);
    (*claim)->created = t.entry->created;
    (*claim)->lease = t.entry->lease;
    (*claim)->value = t.entry->value;
    (*claim)->value.state = HF__ETCD_ACTIVE;
    return HF_OK;
}

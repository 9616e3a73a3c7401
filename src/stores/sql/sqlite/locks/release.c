/* SPDX-License-Identifier: MIT */
/* The release and break operations: they remove or downgrade claims, and collect the waiters to wake. */
#include "stores/sql/sqlite/locks/transaction.h"

#include "base/error.h"
#include "base/id.h"
#include "base/time/clock.h"

/* The claim stays for keep_ms, but no longer belongs to a client. */
static int keep(hf__txn *txn, hf__place *place, int64_t keep_ms)
{
    static const hf_id no_client;
    int64_t            expires_us = hf__after_ms(txn->now_us, keep_ms);
    hf__sql_value      args[] = {HF__BYTES(txn->name, txn->name_len), HF__NUMBER(place->ticket), HF__NUMBER(expires_us),
                                 HF__BYTES(no_client.bytes, sizeof no_client.bytes)};

    place->expires_us = expires_us;
    place->altered = true;
    return hf__txn_run(txn, HF__SQL_KEEP, args, 4);
}

/* Downgrades the row in place, so that no writer can get in between (rule 12 of <holdfast/store.h>). */
static int share(hf__txn *txn, hf__place *place)
{
    hf__sql_value args[] = {HF__BYTES(txn->name, txn->name_len), HF__NUMBER(place->ticket), HF__NUMBER(HF_MODE_SHARED),
                            HF__NUMBER(1)};

    place->mode = HF_MODE_SHARED;
    place->weight = 1;
    return hf__txn_run(txn, HF__SQL_SHARE, args, 4);
}

static int release_claim(hf__txn *txn, const hf_request *request, hf__place *place)
{
    bool granted = hf__queue_granted(&txn->queue, place);

    if (granted && request->release.to_shared)
        return share(txn, place);
    if (granted && request->release.keep_ms > 0)
        return keep(txn, place, request->release.keep_ms);
    return hf__txn_remove(txn, place);
}

/* Whether an earlier copy of this request has made the mark done. */
static int find_completion(hf__txn *txn, hf_request *request)
{
    hf__sql_mark mark = {.found = NULL};
    int          status = hf__txn_read_mark(txn, &mark);

    request->verdict.found = hf__mark_done_by(mark.found, request->claim);
    hf__sql_mark_clear(&mark);
    return status;
}

/* Contract 17. `place` is NULL if the claim has no row. */
static int complete(hf__txn *txn, hf_request *request, hf__place *place)
{
    bool granted = hf__sql_find_grant(&txn->queue, &request->claim->id) != NULL;
    int  status = granted ? hf__txn_write_mark(txn, request) : find_completion(txn, request);

    return status == HF_OK && place != NULL ? hf__txn_remove(txn, place) : status;
}

int hf__txn_release(hf__txn *txn, hf_request *request, hf__txn_wakes *wakes)
{
    hf_claim  *claim = request->claim;
    hf__place *place;
    int        status;

    txn->hooks->remove_waiter(txn->owner, claim); /* the claim stops waiting even if the release fails */
    status = hf__txn_begin_for(txn, request, wakes);
    if (status != HF_OK)
        return status;
    place = hf__queue_find(&txn->queue, &claim->id);
    request->verdict.found = place != NULL;
    txn->durable = claim->detached && !request->release.complete; /* completions share a sync */
    if (request->release.complete)
        status = complete(txn, request, place);
    else if (request->release.try_end != HF_TRY_NONE)
        status = hf__txn_end_try(txn, request);
    if (status == HF_OK && !request->release.complete && place != NULL)
        status = release_claim(txn, request, place);
    return status == HF_OK ? hf__txn_commit(txn) : hf__txn_rollback(txn, status);
}

/* Counts the grants before any is removed, because removing a grant would grant the next claim. */
static int break_claims(hf__txn *txn, const hf_id *id, int64_t *removed)
{
    hf__queue *queue = &txn->queue;
    size_t     granted = 0;
    int        status = HF_OK;

    while (granted < queue->count && hf__queue_granted(queue, &queue->places[granted]))
        granted++;
    for (size_t i = 0; i < queue->count && status == HF_OK; i++) {
        hf__place *place = &queue->places[i];
        if (place->gone || (id != NULL ? !hf__id_equal(&place->id, id) : i >= granted))
            continue;
        txn->durable = txn->durable || hf__sql_is_detached(place);
        status = hf__txn_remove(txn, place);
        hf__txn_add_wake(txn->wakes, place); /* wake the broken claim's own client too */
        (*removed)++;
    }
    return status;
}

int hf__txn_break(hf__txn *txn, hf_request *request, hf__txn_wakes *wakes)
{
    hf_id id;
    int   status;

    if (request->breaking.claim_hex != NULL && !hf__id_parse(&id, request->breaking.claim_hex))
        return hf__fail(&request->err, HF_EINVALID, "a claim id must be 32 hexadecimal digits");
    status = hf__txn_begin(txn, request->name, request->name_len, request->deadline_us, wakes, &request->err);
    if (status != HF_OK)
        return status;
    request->verdict.found = request->breaking.forgets && hf__sql_find_grant(&txn->queue, &id) != NULL;
    if (request->verdict.found)
        status = hf__txn_remove_mark(txn, &request->verdict.removed);
    txn->durable = request->verdict.removed > 0;
    if (status == HF_OK && !request->breaking.forgets)
        status = break_claims(txn, request->breaking.claim_hex != NULL ? &id : NULL, &request->verdict.removed);
    if (status == HF_OK)
        status = hf__txn_commit(txn);
    else
        hf__txn_rollback(txn, status);
    if (status != HF_OK)
        request->verdict.removed = 0;
    return status;
}

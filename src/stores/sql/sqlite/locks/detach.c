/* SPDX-License-Identifier: MIT */
/* The detach and attach operations. A detached claim has no FIFO, so no client takes it for dead. */
#include "base/time/clock.h"
#include "stores/sql/sqlite/locks/transaction.h"

static int detach(hf__txn *txn, hf__place *place, int64_t lease_ms)
{
    int64_t       expires_us = hf__after_ms(txn->now_us, lease_ms);
    hf__sql_value args[] = {HF__BYTES(txn->name, txn->name_len), HF__NUMBER(place->ticket), HF__NUMBER(expires_us),
                            HF__NUMBER(hf__wall_us() - hf__now_us())};

    if (expires_us > place->expires_us)
        place->expires_us = expires_us;
    place->altered = true;
    txn->durable = true;
    return hf__txn_run(txn, HF__SQL_DETACH, args, 4);
}

int hf__txn_detach_or_attach(hf__txn *txn, hf_request *request, hf__txn_wakes *wakes)
{
    const hf_claim *claim = request->claim;
    hf__place      *place;
    int status = hf__txn_begin(txn, claim->name, claim->name_len, request->deadline_us, wakes, &request->err);

    if (status != HF_OK)
        return status;
    place = hf__sql_find_grant(&txn->queue, &claim->id);
    if (place == NULL)
        return hf__txn_commit(txn);
    if (request->verb == HF_VERB_DETACH)
        status = detach(txn, place, claim->lease_ms);
    request->verdict.found = true;
    request->verdict.lease_ms = hf__ms_until(place->expires_us, txn->now_us);
    return status == HF_OK ? hf__txn_commit(txn) : hf__txn_rollback(txn, status);
}

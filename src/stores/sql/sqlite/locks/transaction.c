/* SPDX-License-Identifier: MIT */
/* A write transaction on one name's queue: it reads the queue, changes it, and finds the waiters to wake. */
#include "stores/sql/sqlite/locks/transaction.h"

#include "base/array.h"
#include "base/assert.h"
#include "base/id.h"
#include "stores/sql/sqlite/locks/read_queue.h"

int hf__txn_run(hf__txn *txn, int statement, const hf__sql_value *args, int count)
{
    txn->dirty = true;
    return txn->ops->run(txn->conn, statement, args, count, NULL, NULL, NULL, txn->err);
}

int hf__txn_remove(hf__txn *txn, hf__place *place)
{
    hf__sql_value args[] = {HF__BYTES(txn->name, txn->name_len), HF__NUMBER(place->ticket)};

    HF_ASSERT(txn->excerpt_for == NULL || hf__id_equal(&place->id, &txn->excerpt_for->id),
              "no other claim is removed from an excerpt");
    place->gone = true;
    return hf__txn_run(txn, HF__SQL_DELETE, args, 2);
}

static int remove_expired(hf__txn *txn)
{
    int status = HF_OK;

    for (size_t i = 0; i < txn->queue.count && status == HF_OK; i++) {
        if (txn->queue.places[i].expires_us <= txn->now_us)
            status = hf__txn_remove(txn, &txn->queue.places[i]);
    }
    return status;
}

int hf__txn_load_queue(hf__txn *txn)
{
    int status = hf__txn_read_queue(txn);

    return status == HF_OK ? remove_expired(txn) : status;
}

static int begin(hf__txn *txn, const char *name, size_t len, int64_t deadline_us, hf__txn_wakes *wakes, hf_error *err)
{
    int status;

    txn->name = name;
    txn->name_len = len;
    txn->dirty = txn->durable = false;
    txn->wakes = wakes;
    txn->err = err;
    wakes->count = 0;
    status = txn->shared ? HF_OK : txn->ops->begin(txn->conn, true, deadline_us, err);
    if (status != HF_OK)
        return status;
    status = txn->ops->now(txn->conn, &txn->now_us, err);
    return status == HF_OK ? HF_OK : hf__txn_rollback(txn, status);
}

int hf__txn_begin(hf__txn *txn, const char *name, size_t len, int64_t deadline_us, hf__txn_wakes *wakes, hf_error *err)
{
    int status = begin(txn, name, len, deadline_us, wakes, err);

    if (status != HF_OK)
        return status;
    status = hf__txn_load_queue(txn);
    return status == HF_OK ? HF_OK : hf__txn_rollback(txn, status);
}

int hf__txn_begin_for(hf__txn *txn, hf_request *request, hf__txn_wakes *wakes)
{
    const hf_claim *claim = request->claim;
    int             status = begin(txn, claim->name, claim->name_len, request->deadline_us, wakes, &request->err);

    if (status != HF_OK)
        return status;
    status = hf__txn_read_excerpt(txn, claim);
    if (status == HF_OK)
        status = remove_expired(txn);
    return status == HF_OK ? HF_OK : hf__txn_rollback(txn, status);
}

int hf__txn_rollback(hf__txn *txn, int status)
{
    if (!txn->shared)
        txn->ops->rollback(txn->conn);
    txn->wakes->count = 0;
    return status;
}

/* If memory runs out, the wake is dropped. The waiter then retries on its timer. */
bool hf__txn_add_wake(void *arg, hf__place *place)
{
    hf__txn_wakes *wakes = arg;

    if (!HF_RESERVE(wakes->list, wakes->capacity, wakes->count + 1))
        return false;
    wakes->list[wakes->count++] = (hf__txn_wake){place->liveness, place->id};
    return true;
}

int hf__txn_commit(hf__txn *txn)
{
    int status;

    if (!txn->dirty)
        return hf__txn_rollback(txn, HF_OK);
    hf__queue_to_wake(&txn->queue, hf__txn_add_wake, txn->wakes);
    if (txn->shared)
        return HF_OK;
    status = txn->ops->commit(txn->conn, txn->err);
    if (status != HF_OK)
        return hf__txn_rollback(txn, status);
    return txn->durable ? txn->ops->sync(txn->conn, txn->err) : HF_OK;
}

typedef struct dead_scan {
    hf__txn *txn;
    int      status;
    bool     found;
} dead_scan;

static bool remove_if_dead(void *arg, hf__place *place)
{
    dead_scan *scan = arg;
    hf__txn   *txn = scan->txn;

    if (place->liveness.inode == 0 || txn->hooks->alive(txn->owner, &place->liveness) != HF__DEAD)
        return true;
    scan->found = true;
    scan->status = txn->excerpt_for != NULL ? HF__TXN_NEEDS_QUEUE : hf__txn_remove(txn, place);
    return scan->status == HF_OK;
}

int hf__txn_remove_dead(hf__txn *txn, const hf__place *place, bool all)
{
    dead_scan scan = {.txn = txn};

    if (all) {
        for (size_t i = 0; i < txn->queue.count && scan.status == HF_OK; i++) {
            if (!txn->queue.places[i].gone && &txn->queue.places[i] != place)
                remove_if_dead(&scan, &txn->queue.places[i]);
        }
        return scan.status;
    }
    do {
        scan.found = false;
        hf__queue_blockers(&txn->queue, place, remove_if_dead, &scan);
    } while (scan.found && scan.status == HF_OK && !(place != NULL && hf__queue_granted(&txn->queue, place)));
    return scan.status;
}

int hf__txn_reap(hf__txn *txn, const char *name, size_t len, int64_t deadline_us, hf__txn_wakes *wakes, hf_error *err)
{
    int status = hf__txn_begin(txn, name, len, deadline_us, wakes, err);

    if (status != HF_OK)
        return status;
    status = hf__txn_remove_dead(txn, NULL, true);
    return status == HF_OK ? hf__txn_commit(txn) : hf__txn_rollback(txn, status);
}

void hf__txn_finish(hf__txn *txn)
{
    hf__queue_free(&txn->queue);
}

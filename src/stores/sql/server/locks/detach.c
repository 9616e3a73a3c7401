/* SPDX-License-Identifier: MIT */
/*
 * The detach and attach operations. A detached claim belongs to no client and has no named lock. The detach wakes its
 * successors, because they can no longer rely on a wake from this client.
 */
#include "stores/sql/server/locks/detach.h"

#include "base/time/clock.h"
#include "stores/sql/server/client/cookie.h"
#include "stores/sql/server/client/round_trip.h"
#include "stores/sql/server/driver/statements.h"
#include "stores/sql/server/locks/notify.h"
#include "stores/sql/server/locks/queue.h"

static void add_detach(const hf__db *db, hf__batch *batch, const hf_claim *claim)
{
    hf__sql_value args[] = {HF__BYTES(claim->name, claim->name_len),
                            HF__BYTES(claim->id.bytes, sizeof claim->id.bytes)};

    hf__batch_add(batch, HF__DB_BEGIN, NULL, 0);
    hf__db_add_enter(batch, claim, claim->lease_ms);
    hf__batch_add(batch, HF__DB_DETACH, args, 2);
    hf__batch_add(batch, HF__DB_COMMIT, NULL, 0);
    hf__db_add_own_unlock(db, batch, claim);
}

/* Runs the batch, and then looks the grant up. */
static int find_grant(hf__db *db, hf__db_conn *conn, hf__batch *batch, hf_request *request)
{
    const hf_claim  *claim = request->claim;
    hf__db_queue     q = {.id = NULL};
    int              status = hf__db_read_queue(db, conn, batch, request, HF__BYTES(claim->name, claim->name_len), &q);
    const hf__place *place = hf__sql_find_grant(&q.queue, &claim->id);

    if (status == HF_OK && place != NULL && place->expires_us > q.now_us) {
        request->verdict.found = true;
        request->verdict.lease_ms = hf__ms_until(place->expires_us, q.now_us);
    }
    hf__queue_free(&q.queue);
    return status;
}

int hf__db_detach(hf__db *db, hf_request *request)
{
    const hf_claim *claim = request->claim;
    hf__db_conn    *conn;
    hf__batch       batch;
    int             status =
        hf__db_checkout_urgent(db, hf__db_conn_of(db, claim), request->deadline_us, &conn, &batch, &request->err);

    if (status != HF_OK)
        return status;
    add_detach(db, &batch, claim);
    status = find_grant(db, conn, &batch, request);
    hf__db_checkin(db, conn, &batch);
    hf__db_waiters_wake(&db->waiters, db->base.env, claim->name, claim->name_len, hf__cookie_ticket(claim->cookie));
    return status;
}

int hf__db_attach(hf__db *db, hf_request *request)
{
    hf__db_conn *conn;
    hf__batch    batch;
    int          status = hf__db_checkout(db, HF__POOL_ANY, request->deadline_us, &conn, &batch, &request->err);

    if (status != HF_OK)
        return status;
    status = find_grant(db, conn, &batch, request);
    hf__db_checkin(db, conn, &batch);
    return status;
}

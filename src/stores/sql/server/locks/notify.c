/* SPDX-License-Identifier: MIT */
/* Wakes waiters through the server: by releasing a named lock (MySQL), or by NOTIFY (PostgreSQL). */
#include "stores/sql/server/locks/notify.h"

#include <stdio.h>
#include <string.h>

#include "base/id.h"
#include "stores/sql/server/client/cookie.h"
#include "stores/sql/server/client/round_trip.h"
#include "stores/sql/server/driver/statements.h"

void hf__db_named_lock(const hf_id *id, char named_lock[HF__NAMED_LOCK_SIZE])
{
    char hex[HF_ID_HEX];

    hf__id_hex(id, hex);
    snprintf(named_lock, HF__NAMED_LOCK_SIZE, "holdfast:%s", hex);
}

static void add_unlock(hf__batch *batch, const hf_id *id)
{
    char          named_lock[HF__NAMED_LOCK_SIZE];
    hf__sql_value arg;

    hf__db_named_lock(id, named_lock);
    arg = HF__TEXT(named_lock);
    hf__batch_add(batch, HF__DB_UNLOCK, &arg, 1);
}

/* Releases the named lock of one of this client's claims. This has no effect if another connection holds the lock.
 * The server releases it when that connection closes, at the latest. */
void hf__db_add_unlock(const hf__db *db, hf__batch *batch, const hf__place *place)
{
    if (db->named_locks && hf__db_has_named_lock(place) && hf__id_equal(&place->liveness.client, &db->base.env->client))
        add_unlock(batch, &place->id);
}

void hf__db_add_own_unlock(const hf__db *db, hf__batch *batch, const hf_claim *claim)
{
    if (db->named_locks)
        add_unlock(batch, &claim->id);
}

/* Makes the rollback of a failed batch also release the claim's named lock. */
void hf__db_unlock_on_undo(hf__batch *batch, const hf_id *id)
{
    hf__batch undo;

    hf__batch_init(&undo, batch->dialect, batch->ascii);
    hf__batch_add_text(&undo, batch->dialect->rollback);
    add_unlock(&undo, id);
    if (!undo.failed && undo.len < sizeof batch->undo)
        strcpy(batch->undo, undo.text);
    hf__batch_free(&undo);
}

/* Adds HF__DB_NOTIFY if the server has it. It notifies the newly granted claims, and with `first` also the first
 * waiter. This client's own claims are returned as rows instead, for hf__db_wakes_row(). */
void hf__db_add_notify(const hf__db *db, hf__batch *batch, const char *name, size_t len, bool first)
{
    const hf_id  *client = &db->base.env->client;
    hf__sql_value args[] = {HF__BYTES(name, len), HF__BYTES(client->bytes, sizeof client->bytes), HF__NUMBER(first)};

    if (db->has_notify)
        hf__batch_add(batch, HF__DB_NOTIFY, args, 3);
}

/* Collects the ids of this client's own waiters in an hf__db_wakes. */
bool hf__db_wakes_row(void *arg, const hf__sql_value *columns, int count)
{
    hf__db_wakes *wakes = arg;

    if (count < 1 || columns[0].len != sizeof(hf_id))
        return true;
    wakes->more = wakes->count == HF__DB_WAKES_MAX;
    if (wakes->more)
        return true;
    memcpy(wakes->ids[wakes->count++].bytes, columns[0].bytes, sizeof(hf_id));
    return true;
}

void hf__db_wakes_restart(void *arg)
{
    *(hf__db_wakes *)arg = (hf__db_wakes){.count = 0};
}

void hf__db_wakes_post(const hf__db *db, const hf__db_wakes *wakes, const char *name, size_t len)
{
    if (wakes->more)
        db->base.env->post(db->base.env->core, name, len);
    for (size_t i = 0; i < wakes->count; i++)
        db->base.env->post_claim(db->base.env->core, &wakes->ids[i]);
}

/* Wakes this client's successors of a released claim. HF__DB_NOTIFY names only those that are granted now, but the
 * successor of a waiter that has given up must find its new predecessor. */
void hf__db_wake_successors(hf__db *db, const hf_claim *claim)
{
    if (!db->has_notify || !hf__cookie_uncontended(claim->cookie))
        hf__db_waiters_wake(&db->waiters, db->base.env, claim->name, claim->name_len, hf__cookie_ticket(claim->cookie));
}

/* Runs HF__DB_NOTIFY as a separate round trip. After a failure the waiters retry on their timers. */
void hf__db_notify(hf__db *db, hf__db_conn *conn, hf__batch *batch, const char *name, size_t len, bool first,
                   int64_t deadline_us)
{
    hf__db_wakes wakes = {.count = 0};
    hf__reply    reply = {.row = hf__db_wakes_row, .arg = &wakes, .restart = hf__db_wakes_restart};

    if (!db->has_notify)
        return;
    hf__batch_clear(batch);
    hf__db_add_notify(db, batch, name, len, first);
    if (hf__db_round_trip(db, conn, batch, deadline_us, &reply, NULL) == HF_OK)
        hf__db_wakes_post(db, &wakes, name, len);
}

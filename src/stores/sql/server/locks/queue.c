/* SPDX-License-Identifier: MIT */
/* Reads the queue of one name from the server, and enters it. */
#include "stores/sql/server/locks/queue.h"

#include "base/error.h"
#include "base/id.h"
#include "base/time/clock.h"
#include "stores/sql/server/client/cookie.h"
#include "stores/sql/server/client/round_trip.h"
#include "stores/sql/server/driver/statements.h"

#define HOLDER_COLUMN HF__SQL_PLACE_COLUMNS
#define NOW_COLUMN (HOLDER_COLUMN + HF__SQL_HOLDER_COLUMNS)

bool hf__db_queue_row(void *arg, const hf__sql_value *columns, int count)
{
    hf__db_queue *q = arg;
    hf__place     read, *place;

    if (count <= NOW_COLUMN)
        return true;
    q->now_us = hf__sql_time_read(&columns[NOW_COLUMN]);
    if (columns[0].len == 0)
        return true;
    hf__sql_place_read(&read, columns);
    if (read.mode == 0) { /* a tombstone */
        q->tombstones++;
        q->tombstone = q->tombstone || (q->id != NULL && hf__id_equal(&read.id, q->id) && read.expires_us > q->now_us);
        return true;
    }
    place = hf__queue_add(&q->queue);
    if (place == NULL) {
        q->failed = true;
        return true;
    }
    *place = read;
    if (!q->has_holder && place->expires_us > q->now_us) {
        q->has_holder = true;
        hf__sql_holder_read(&q->holder, columns + HOLDER_COLUMN);
        q->holder.left_ms = hf__ms_until(place->expires_us, q->now_us);
    }
    return true;
}

void hf__db_queue_restart(void *arg)
{
    hf__db_queue *q = arg;

    q->queue.count = q->tombstones = 0;
    q->has_holder = q->failed = q->tombstone = false;
}

bool hf__db_queue_expired(const hf__db_queue *q, const hf__place *before)
{
    for (size_t i = 0; i < q->queue.count; i++) {
        const hf__place *place = &q->queue.places[i];
        if (before != NULL && place->ticket > before->ticket)
            return false;
        if (place->expires_us <= q->now_us)
            return true;
    }
    return false;
}

int hf__db_read_queue(hf__db *db, hf__db_conn *conn, hf__batch *batch, hf_request *request, hf__sql_value name,
                      hf__db_queue *q)
{
    hf__reply reply = {.row = hf__db_queue_row, .arg = q, .restart = hf__db_queue_restart};
    int       status;

    hf__batch_add_read(batch, HF__DB_QUEUE, &name, 1);
    status = hf__db_round_trip(db, conn, batch, request->deadline_us, &reply, &request->err);
    if (status == HF_OK && q->failed)
        return hf__fail(&request->err, HF_EEXHAUSTED, "out of memory while reading the claims of a name");
    if (status == HF_OK)
        hf__db_record_clock(db, q->now_us);
    return status;
}

/* A claim without a ticket must match no row, and 0 would match any. */
void hf__db_add_enter(hf__batch *batch, const hf_claim *claim, int64_t lease_ms)
{
    int64_t       ticket = hf__cookie_ticket(claim->cookie);
    hf__sql_value args[] = {HF__BYTES(claim->name, claim->name_len), HF__NUMBER(ticket > 0 ? ticket : -1),
                            HF__BYTES(claim->id.bytes, sizeof claim->id.bytes), HF__NUMBER(hf__after_ms(0, lease_ms))};

    hf__batch_add(batch, HF__DB_ENTER, args, 4);
}

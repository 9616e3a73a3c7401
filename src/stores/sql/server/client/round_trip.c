/* SPDX-License-Identifier: MIT */
/*
 * Sends a batch and handles its failures. A deadlock or a lock wait timeout is retried until the deadline. A lost
 * connection is replaced once per call, since every operation is idempotent. After the deadline it is only closed.
 */
#include "stores/sql/server/client/round_trip.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <time.h>

#include "base/error.h"
#include "base/id.h"
#include "base/time/clock.h"
#include "stores/sql/server/client/opening.h"

#define PAUSE_MOST_US 8000
#define LOST_MAX 1

static int64_t deadline_of(const hf__db *db, const hf__db_conn *conn, int64_t deadline_us)
{
    return conn->patient ? MAX(deadline_us, hf__after_ms(conn->heard_us, db->base.env->server_timeout_ms))
                         : deadline_us;
}

/* The margin has a limit. Otherwise a slow first reply would keep back every attempt, and none could correct it. */
int64_t hf__db_last_send_us(const hf__db *db, int64_t deadline_us)
{
    int64_t margin_us = atomic_load_explicit(&db->trip_us, memory_order_relaxed) / 4 * 5;

    return deadline_us - MIN(margin_us, hf__after_ms(0, db->base.env->server_timeout_ms) / 4 * 3);
}

static int check_time(const hf__db *db, const hf__db_conn *conn, int64_t deadline_us, hf_error *err)
{
    if (hf__now_us() < (conn->attempts ? hf__db_last_send_us(db, deadline_us) : deadline_us))
        return HF_OK;
    return hf__fail(err, HF_EUNREACHABLE, "the lock database %s: the deadline passed before the request was sent",
                    db->url);
}

static int exchange(hf__db *db, hf__db_conn *conn, const hf__batch *batch, int64_t deadline_us, hf__reply *reply,
                    hf_error *err)
{
    int64_t sent_us = hf__now_us(), trip_us = atomic_load_explicit(&db->trip_us, memory_order_relaxed);
    int     status;

    reply->count = 0;
    reply->error_class = HF__ERROR_NONE;
    status = db->driver->exchange(conn->native, batch->text, batch->len, deadline_us, reply, err);
    conn->error_class = reply->error_class;
    if (status != HF_EUNREACHABLE)
        conn->heard_us = hf__now_us();
    if (status != HF_OK)
        return status;
    atomic_store_explicit(&db->answered_us, conn->heard_us, memory_order_relaxed);
    if (trip_us == 0 || conn->heard_us - sent_us < trip_us)
        atomic_store_explicit(&db->trip_us, conn->heard_us - sent_us, memory_order_relaxed);
    return HF_OK;
}

/* Rolls back a partly executed batch. Closes the connection if the server does not confirm that in time. */
static void undo(hf__db *db, hf__db_conn *conn, const hf__batch *batch, int64_t deadline_us)
{
    hf__reply reply = {.row = NULL};
    int64_t   soon_us = hf__after_ms(hf__now_us(), db->base.env->server_timeout_ms / 4);

    if (soon_us < deadline_us && !hf__db_is_far(db))
        deadline_us = soon_us;
    if (db->driver->exchange(conn->native, batch->undo, strlen(batch->undo), deadline_us, &reply, NULL) != HF_OK)
        hf__pool_close_conn(&db->pool, conn);
}

static void back_off(int64_t deadline_us)
{
    int64_t         us = 1000 + hf__random_below(PAUSE_MOST_US), left_us = deadline_us - hf__now_us();
    struct timespec ts;

    if (us > left_us)
        us = left_us > 0 ? left_us : 0;
    ts = (struct timespec){.tv_nsec = us * 1000};
    nanosleep(&ts, NULL);
}

/* Returns true if the batch may be sent again. */
static bool recover(hf__db *db, hf__db_conn *conn, const hf__batch *batch, int64_t deadline_us, hf__reply *reply,
                    int *lost)
{
    switch (reply->error_class) {
    case HF__ERROR_RETRY:
        undo(db, conn, batch, deadline_us);
        if (reply->no_retry)
            return false;
        back_off(deadline_us);
        return hf__now_us() < deadline_us;
    case HF__ERROR_LOST:
        hf__pool_close_conn(&db->pool, conn);
        reply->in_doubt = conn->in_doubt = true;
        return ++*lost <= LOST_MAX && hf__now_us() < deadline_us;
    default:
        undo(db, conn, batch, deadline_us);
        return false;
    }
}

int hf__db_round_trip(hf__db *db, hf__db_conn *conn, hf__batch *batch, int64_t deadline_us, hf__reply *reply,
                      hf_error *err)
{
    int lost = 0, status;

    conn->error_class = HF__ERROR_NONE;
    conn->in_doubt = false;
    deadline_us = deadline_of(db, conn, deadline_us);
    for (;;) {
        if (batch->failed)
            return hf__fail(err, HF_EEXHAUSTED, "out of memory for the statements of a request");
        if ((status = check_time(db, conn, deadline_us, err)) != HF_OK ||
            (status = hf__db_ensure_open(db, conn, deadline_us, err)) != HF_OK)
            return status;
        deadline_us = deadline_of(db, conn, deadline_us);
        if (conn->attempts && (status = check_time(db, conn, deadline_us, err)) != HF_OK) /* a login takes time */
            return status;
        status = exchange(db, conn, batch, deadline_us, reply, err);
        if (status == HF_OK || !recover(db, conn, batch, deadline_of(db, conn, deadline_us), reply, &lost))
            return status;
        if (reply->restart != NULL)
            reply->restart(reply->arg);
    }
}

/* The server counts as answering if it has done so in the second half of the wait. */
int hf__db_fail_unsent(hf__db *db, int64_t queued_us, hf_error *err)
{
    if (atomic_load_explicit(&db->answered_us, memory_order_relaxed) < queued_us / 2 + hf__now_us() / 2)
        return hf__fail(err, HF_EUNREACHABLE,
                        "the lock database %s: timed out waiting for a connection; earlier requests got no reply",
                        db->url);
    return hf__fail(err, HF_EUNREACHABLE,
                    "the lock database %s: the request timed out in this client's own queue; the server is answering. "
                    "Start fewer calls at once, or raise connections= or the server timeout",
                    db->url);
}

int hf__db_checkout_for(hf__db *db, hf__pool_wish wish, int64_t deadline_us, hf__db_conn **conn, hf__batch *batch,
                        hf_error *err)
{
    int64_t queued_us = hf__now_us();

    *conn = hf__db_take(db, wish, deadline_us);
    if (*conn == NULL)
        return hf__db_fail_unsent(db, queued_us, err);
    hf__batch_init(batch, db->driver->dialect, db->ascii);
    return HF_OK;
}

int hf__db_checkout(hf__db *db, int number, int64_t deadline_us, hf__db_conn **conn, hf__batch *batch, hf_error *err)
{
    return hf__db_checkout_for(db, (hf__pool_wish){.number = number}, deadline_us, conn, batch, err);
}

int hf__db_checkout_urgent(hf__db *db, int number, int64_t deadline_us, hf__db_conn **conn, hf__batch *batch,
                           hf_error *err)
{
    return hf__db_checkout_for(db, (hf__pool_wish){.number = number, .urgent = true}, deadline_us, conn, batch, err);
}

int hf__db_checkout_patient(hf__db *db, int64_t deadline_us, hf__db_conn **conn, hf__batch *batch, hf_error *err)
{
    int status = hf__db_checkout(db, HF__POOL_ANY, deadline_us, conn, batch, err);

    if (status == HF_OK)
        (*conn)->patient = true;
    return status;
}

void hf__db_checkin(hf__db *db, hf__db_conn *conn, hf__batch *batch)
{
    hf__batch_free(batch);
    hf__pool_return(&db->pool, conn);
}

typedef struct query_result {
    char  *text;
    size_t size;
    bool   have;
} query_result;

static bool on_first_row(void *arg, const hf__sql_value *columns, int count)
{
    query_result *result = arg;

    if (result->have || count < 1)
        return true;
    result->have = true;
    snprintf(result->text, result->size, "%.*s", (int)columns[0].len, (const char *)columns[0].bytes);
    return true;
}

int hf__db_query(hf__db *db, hf__db_conn *conn, const char *sql, char *text, size_t size, int64_t deadline_us,
                 hf_error *err)
{
    query_result result = {.text = text, .size = size};
    hf__reply    reply = {.row = on_first_row, .arg = &result};
    hf__batch    batch;
    int          status;

    text[0] = '\0';
    hf__batch_init(&batch, db->driver->dialect, db->ascii);
    hf__batch_add_text(&batch, sql);
    status = hf__db_round_trip(db, conn, &batch, deadline_us, &reply, err);
    hf__batch_free(&batch);
    return status;
}

void hf__db_record_clock(hf__db *db, int64_t now_us)
{
    atomic_store(&db->offset_us, now_us - hf__now_us());
}

int64_t hf__db_clock_us(hf_store *store)
{
    return hf__now_us() + atomic_load(&((hf__db *)store)->offset_us);
}

int64_t hf__db_deadline(const hf__db *db)
{
    return hf__after_ms(hf__now_us(), db->base.env->server_timeout_ms);
}

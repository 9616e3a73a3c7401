/* SPDX-License-Identifier: MIT */
/*
 * The sweep deletes expired claims that no attempt has removed, expired marks, and the rows of long-unused names. One
 * client sweeps at a time. It raises the ticket floor first, so the tickets of a recreated row stay above the old ones.
 *
 * A client may end before its sweep is finished. So an unfinished sweep sets the time of the last sweep to
 * UNFINISHED_US, and each client that finds this value when it opens the store continues at once.
 */
#include "stores/sql/server/admin/sweep.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/id.h"
#include "base/time/clock.h"
#include "stores/sql/server/client/opening.h"
#include "stores/sql/server/client/round_trip.h"
#include "stores/sql/server/driver/statements.h"
#include "stores/sql/server/locks/marks.h"

#define SWEEP_MS INT64_C(600000)      /* minimum interval between two sweeps of a database, by any client */
#define SWEEP_PAUSE_MS 1000           /* before an unfinished sweep continues */
#define IDLE_MS INT64_C(86400000)     /* a lock's row is deleted a day after its last ticket */
#define FIRST_SWEEP_MS INT64_C(60000) /* delay of a client's first sweep */
#define EARLY_SWEEP_ODDS 20           /* one in this many clients sweeps at once, since all may be short-lived */
#define CLOSE_WAIT_MS 500             /* a closing client begins no round after this much of a sweep */
#define UNFINISHED_US 1               /* HF__DB_OPEN looks for it */
#define ROWS_MAX 500                  /* rows of each table per round */

typedef struct row {
    char   *name;
    size_t  len;
    int64_t ticket;
} row;

typedef struct rows {
    row    list[ROWS_MAX];
    size_t count;
    bool   failed;
} rows;

static bool on_row(void *arg, const hf__sql_value *columns, int count)
{
    rows *r = arg;
    row  *at = &r->list[r->count];

    if (r->count == ROWS_MAX || r->failed)
        return true;
    at->len = columns[0].len;
    at->ticket = count > 1 ? hf__sql_time_read(&columns[1]) : 0;
    at->name = malloc(at->len + 1);
    r->failed = at->name == NULL;
    if (r->failed)
        return true;
    memcpy(at->name, columns[0].bytes, at->len);
    r->count++;
    return true;
}

static void rows_clear(void *arg)
{
    rows *r = arg;

    for (size_t i = 0; i < r->count; i++)
        free(r->list[i].name);
    r->count = 0;
    r->failed = false;
}

typedef struct sweep_state {
    hf__db      *db;
    hf__db_conn *conn;
    hf__batch    batch;
    int64_t      deadline_us;
    hf_error    *err;
    rows         found;
    int64_t      now_us, cutoff_us; /* on the server's clock: the sweep's start, and the new floor */
} sweep_state;

static int round_trip(sweep_state *s, hf__reply *reply)
{
    return hf__db_round_trip(s->db, s->conn, &s->batch, s->deadline_us, reply, s->err);
}

static int find(sweep_state *s, int statement, const hf__sql_value *args, int count)
{
    hf__reply reply = {.row = on_row, .arg = &s->found, .restart = rows_clear};
    int       status;

    rows_clear(&s->found);
    hf__batch_clear(&s->batch);
    hf__batch_add(&s->batch, statement, args, count);
    status = round_trip(s, &reply);
    if (status == HF_OK && s->found.failed)
        return hf__fail(s->err, HF_EEXHAUSTED, "out of memory for a sweep");
    return status;
}

/* Deletes each row by its key and rechecks the condition, so that the sweep holds no row that is in use. */
static int remove_claims(sweep_state *s)
{
    hf__reply reply = {.row = NULL};

    if (s->found.count == 0)
        return HF_OK;
    hf__batch_clear(&s->batch);
    for (size_t i = 0; i < s->found.count; i++) {
        const row    *at = &s->found.list[i];
        hf__sql_value args[] = {HF__BYTES(at->name, at->len), HF__NUMBER(at->ticket)};
        hf__batch_add(&s->batch, HF__DB_DROP, args, 2);
    }
    return round_trip(s, &reply);
}

/* Each key of `once` leaves a mark and a lock's row, so these are deleted with one commit. */
static int remove_names(sweep_state *s, int statement, int64_t before_us)
{
    hf__reply reply = {.row = NULL};

    if (s->found.count == 0)
        return HF_OK;
    hf__batch_clear(&s->batch);
    hf__batch_add(&s->batch, statement, &HF__NUMBER(before_us), 1);
    for (size_t i = 0; i < s->found.count; i++)
        hf__batch_add_item(&s->batch, HF__BYTES(s->found.list[i].name, s->found.list[i].len), i, s->found.count);
    return round_trip(s, &reply);
}

static bool on_clock_row(void *arg, const hf__sql_value *columns, int count)
{
    (void)count;
    *(int64_t *)arg = hf__sql_time_read(&columns[0]);
    return true;
}

/* Records `swept_us` and raises the floor, if the last sweep was at least interval_us before that time. */
static int write_turn(sweep_state *s, int64_t swept_us, int64_t interval_us, bool *written)
{
    int64_t       changed[1] = {0};
    hf__sql_value args[] = {HF__NUMBER(swept_us), HF__NUMBER(s->cutoff_us), HF__NUMBER(interval_us)};
    int           status;

    hf__batch_clear(&s->batch);
    hf__batch_add(&s->batch, HF__DB_BEGIN_SWEEP, args, 3);
    status = round_trip(s, &(hf__reply){.changed = changed, .capacity = 1});
    *written = changed[0] > 0;
    return status;
}

/* Sets *won if a sweep is due and this client has won it. */
static int begin_sweep(sweep_state *s, int64_t older_us, int64_t interval_us, bool *won)
{
    int status;

    hf__batch_clear(&s->batch);
    hf__batch_add(&s->batch, HF__DB_CLOCK, NULL, 0);
    status = round_trip(s, &(hf__reply){.row = on_clock_row, .arg = &s->now_us});
    if (status != HF_OK)
        return status;
    s->cutoff_us = s->now_us - older_us;
    return write_turn(s, s->now_us, interval_us, won);
}

/* Changes nothing if another client has begun a sweep since this one. */
static void leave_unfinished(sweep_state *s)
{
    bool written;

    write_turn(s, UNFINISHED_US, UNFINISHED_US - s->now_us, &written);
}

static int sweep_claims(sweep_state *s)
{
    int status = find(s, HF__DB_EXPIRED, &HF__NUMBER(ROWS_MAX), 1);

    return status == HF_OK ? remove_claims(s) : status;
}

static int sweep_older(sweep_state *s, int select, int remove, int64_t before_us)
{
    hf__sql_value args[] = {HF__NUMBER(before_us), HF__NUMBER(ROWS_MAX)};
    int           status = find(s, select, args, 2);

    return status == HF_OK ? remove_names(s, remove, before_us) : status;
}

static int sweep_marks(sweep_state *s)
{
    int status = sweep_older(s, HF__DB_EXPIRED_MARKS, HF__DB_DROP_MARKS, s->now_us);

    if (!hf__db_marks_unavailable(s->conn))
        return status;
    rows_clear(&s->found);
    return HF_OK;
}

static int sweep_names(sweep_state *s)
{
    return sweep_older(s, HF__DB_IDLE, HF__DB_DELETE_ROWS, s->cutoff_us);
}

/* No round begins in the second half of the sweep's time, because a timeout would cost the connection. */
static bool has_time(const sweep_state *s, int64_t began_us)
{
    int64_t now_us = hf__now_us();

    if (atomic_load(&s->db->sweeper.stop) && now_us >= hf__after_ms(began_us, CLOSE_WAIT_MS))
        return false;
    return now_us < began_us / 2 + s->deadline_us / 2;
}

/* A table that is finished takes no part in later rounds: the search for idle names reads the whole table. */
static int sweep_tables(sweep_state *s)
{
    int (*left[])(sweep_state *) = {sweep_claims, sweep_marks, sweep_names};
    size_t  count = sizeof left / sizeof left[0];
    int64_t began_us = hf__now_us();
    bool    more = false;
    int     status = HF_OK;

    do {
        size_t kept = 0;
        for (size_t i = 0; i < count && status == HF_OK; i++) {
            status = left[i](s);
            if (s->found.count == ROWS_MAX)
                left[kept++] = left[i];
        }
        count = kept;
        more = count > 0 || (more && status != HF_OK);
    } while (status == HF_OK && more && has_time(s, began_us));
    return more && (status == HF_OK || status == HF_EUNREACHABLE) ? HF_BUSY : status;
}

int hf__db_sweep(hf__db *db, hf__db_conn *conn, int64_t older_us, int64_t interval_us, int64_t deadline_us,
                 hf_error *err)
{
    sweep_state *s = calloc(1, sizeof *s);
    bool         won = false;
    int          status;

    if (s == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a sweep");
    *s = (sweep_state){.db = db, .conn = conn, .deadline_us = deadline_us, .err = err};
    hf__batch_init(&s->batch, db->driver->dialect, db->ascii);
    status = begin_sweep(s, older_us, interval_us, &won);
    if (status == HF_OK && won)
        status = sweep_tables(s);
    if (status == HF_BUSY && hf__now_us() < deadline_us)
        leave_unfinished(s);
    rows_clear(&s->found);
    hf__batch_free(&s->batch);
    free(s);
    return status;
}

/* Far from the server, the sweep opens a connection of its own. It would otherwise force a request to do that. */
static int take_conn(hf__db *db, hf__db_conn **conn, hf__batch *batch)
{
    bool far = hf__db_is_far(db);
    int  status = hf__db_checkout(db, far ? db->pool.size - 1 : HF__POOL_ANY, hf__db_deadline(db), conn, batch, NULL);

    if (status != HF_OK || !far)
        return status;
    (*conn)->patient = true;
    (*conn)->stop_fd = db->closing.fd;
    status = hf__db_ensure_open(db, *conn, hf__db_deadline(db), NULL);
    (*conn)->patient = false;
    (*conn)->stop_fd = 0;
    if (status != HF_OK)
        hf__db_checkin(db, *conn, batch);
    return status;
}

static int sweep_now(hf__db *db)
{
    int64_t      interval_ms = db->sweep_unfinished ? 0 : SWEEP_MS;
    hf_error     err;
    hf__db_conn *conn;
    hf__batch    batch;
    int          status = take_conn(db, &conn, &batch);

    if (status != HF_OK)
        return status;
    status = hf__db_sweep(db, conn, IDLE_MS * HF_US_PER_MS, interval_ms * HF_US_PER_MS, hf__db_deadline(db), &err);
    hf__db_checkin(db, conn, &batch);
    return status;
}

static int64_t sweeper_step(void *arg)
{
    hf__db *db = arg;

    if (hf__now_us() >= db->sweep_us) {
        db->sweep_unfinished = sweep_now(db) == HF_BUSY;
        db->sweep_us = hf__after_ms(hf__now_us(), db->sweep_unfinished ? SWEEP_PAUSE_MS : SWEEP_MS);
    }
    return db->sweep_us;
}

void hf__db_sweeper_init(hf__db *db)
{
    int64_t delay_ms = hf__random_below(EARLY_SWEEP_ODDS) == 0 ? 0 : FIRST_SWEEP_MS + hf__random_below(FIRST_SWEEP_MS);

    hf__loop_init(&db->sweeper, sweeper_step, db);
    db->sweep_us = hf__after_ms(hf__now_us(), delay_ms);
}

void hf__db_sweeper_note_backlog(hf__db *db)
{
    db->sweep_us = 0;
}

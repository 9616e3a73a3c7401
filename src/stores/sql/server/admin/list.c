/* SPDX-License-Identifier: MIT */
/* The list operations. No connection is held while the caller's function runs. */
#include "stores/sql/server/admin/list.h"

#include <sys/param.h>

#include "base/time/clock.h"
#include "stores/sql/queue/list.h"
#include "stores/sql/queue/page.h"
#include "stores/sql/server/client/round_trip.h"
#include "stores/sql/server/driver/statements.h"
#include "stores/sql/server/locks/marks.h"

/* A connection is checked at most once in this time, and in the time of so many logins. */
#define CHECK_MS 1000
#define CHECK_LOGINS 4

typedef struct reading {
    hf__db      *db;
    hf_request  *request;
    hf__db_conn *conn;
    hf__batch    batch;
    hf__sql_page page;
    hf__listing  listing;
    int64_t      now_us;
} reading;

static int round_trip(reading *r, hf__reply *reply)
{
    return hf__db_round_trip(r->db, r->conn, &r->batch, r->request->deadline_us, reply, &r->request->err);
}

/* Leaves the batch with the statement that reads the request's name, or else the current page. */
static int add_select(reading *r, int of_name, int find_end, int of_range)
{
    hf__sql_value args[HF__SQL_BOUNDS_ARGS];
    int           status;

    if (r->request->name != NULL) {
        hf__batch_add(&r->batch, of_name, &HF__BYTES(r->request->name, r->request->name_len), 1);
        return HF_OK;
    }
    hf__sql_page_bounds(&r->page, args);
    hf__batch_add(&r->batch, find_end, args, HF__SQL_BOUNDS_ARGS);
    status = round_trip(r, &(hf__reply){.row = hf__sql_page_end_at, .arg = &r->page});
    hf__sql_page_range(&r->page, args);
    hf__batch_clear(&r->batch);
    hf__batch_add(&r->batch, of_range, args, HF__SQL_RANGE_ARGS);
    return status;
}

static void discard_rows(void *arg)
{
    hf__listing_clear(&((reading *)arg)->listing);
}

/* The clock is read last, as a row of one column. */
static bool on_claim_row(void *arg, const hf__sql_value *columns, int count)
{
    reading *r = arg;

    if (count == 1)
        r->now_us = hf__sql_time_read(&columns[0]);
    return hf__sql_list_claim(&r->listing, columns, count);
}

static int read_claims(reading *r)
{
    int status = add_select(r, HF__DB_NAME, HF__DB_CLAIMS_END, HF__DB_CLAIMS);

    if (status != HF_OK)
        return status;
    hf__batch_add(&r->batch, HF__DB_CLOCK, NULL, 0);
    status = round_trip(r, &(hf__reply){.row = on_claim_row, .arg = r, .restart = discard_rows});
    hf__sql_list_complete(&r->listing, r->now_us);
    return status;
}

static bool on_mark_row(void *arg, const hf__sql_value *columns, int count)
{
    return hf__sql_list_mark(&((reading *)arg)->listing, columns, count);
}

static int read_marks(reading *r)
{
    int status = add_select(r, HF__DB_MARK, HF__DB_MARKS_END, HF__DB_MARKS);

    if (status == HF_OK)
        status = round_trip(r, &(hf__reply){.row = on_mark_row, .arg = r, .restart = discard_rows});
    return hf__db_ignore_unavailable_marks(r->conn, status, &r->request->err);
}

/* After a switchover, the old server still answers reads, with old data. So a listing replaces its connection to a
 * read-only server, as a write does. It accepts whichever server the URL leads to then. */
static int leave_read_only_server(reading *r)
{
    int64_t interval_ms = MAX(CHECK_MS, CHECK_LOGINS * atomic_load(&r->db->login_ms));
    char    sql[HF__READ_ONLY_SQL_SIZE], answer[2];
    int     status;

    if (!r->conn->open || hf__now_us() < hf__after_ms(r->conn->checked_us, interval_ms))
        return HF_OK;
    r->db->driver->read_only_query(r->conn->native, sql);
    status = hf__db_query(r->db, r->conn, sql, answer, sizeof answer, r->request->deadline_us, &r->request->err);
    if (answer[0] == '1')
        hf__pool_close_conn(&r->db->pool, r->conn);
    if (status != HF_OK && status != HF_EREFUSED) /* another engine may not know the query */
        return status;
    r->conn->checked_us = hf__now_us();
    return HF_OK;
}

static int list(hf__db *db, hf_request *request, int (*read_page)(reading *))
{
    reading r = {.db = db, .request = request};
    int     status;

    hf__sql_page_init(&r.page, request);
    do {
        status = hf__db_checkout_patient(db, request->deadline_us, &r.conn, &r.batch, &request->err);
        if (status != HF_OK)
            return status;
        status = leave_read_only_server(&r);
        if (status == HF_OK)
            status = read_page(&r);
        hf__db_checkin(db, r.conn, &r.batch);
        status = hf__listing_deliver(&r.listing, request, status);
    } while (status == HF_OK && hf__sql_page_next(&r.page, &r.listing, request));
    return status;
}

int hf__db_list(hf__db *db, hf_request *request)
{
    return list(db, request, read_claims);
}

int hf__db_list_marks(hf__db *db, hf_request *request)
{
    return list(db, request, read_marks);
}

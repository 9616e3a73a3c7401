/* SPDX-License-Identifier: MIT */
/* The list operations: read the claims or the marks of one name, or of one page. */
#include "base/time/clock.h"
#include "stores/sql/sqlite/locks/transaction.h"

typedef struct reading {
    hf__txn          *txn;
    const hf_request *request;
    hf__sql_page     *page;
    hf__listing      *listing;
} reading;

static bool on_claim_row(void *arg, const hf__sql_value *columns, int count)
{
    reading  *r = arg;
    hf__place place;

    if (count < HF__SQL_LIST_COLUMNS)
        return true;
    hf__sql_place_read(&place, columns);
    if (place.liveness.inode != 0 && r->txn->hooks->alive(r->txn->owner, &place.liveness) == HF__DEAD)
        return true;
    return hf__sql_list_claim(r->listing, columns, count);
}

static bool on_mark_row(void *arg, const hf__sql_value *columns, int count)
{
    return hf__sql_list_mark(((reading *)arg)->listing, columns, count);
}

static int run(reading *r, int statement, const hf__sql_value *args, int count, hf__sql_row_fn *row)
{
    return r->txn->ops->run(r->txn->conn, statement, args, count, row, r, NULL, r->txn->err);
}

static bool on_end_row(void *arg, const hf__sql_value *columns, int count)
{
    return hf__sql_page_end_at(((reading *)arg)->page, columns, count);
}

static int read_page(reading *r, int find_end, int of_range, int64_t now_us, hf__sql_row_fn *row)
{
    hf__sql_value args[1 + HF__SQL_BOUNDS_ARGS] = {HF__NUMBER(now_us)};
    int           status;

    hf__sql_page_bounds(r->page, args + 1);
    status = run(r, find_end, args + 1, HF__SQL_BOUNDS_ARGS, on_end_row);
    hf__sql_page_range(r->page, args + 1);
    return status == HF_OK ? run(r, of_range, args, 1 + HF__SQL_RANGE_ARGS, row) : status;
}

static int read_claims(reading *r)
{
    hf__txn      *txn = r->txn;
    hf__sql_value name = HF__BYTES(r->request->name, r->request->name_len);
    int64_t       now_us;
    int           status = txn->ops->now(txn->conn, &now_us, txn->err);

    if (status != HF_OK)
        return status;
    if (r->request->name != NULL)
        status = run(r, HF__SQL_NAME, (hf__sql_value[]){name, HF__NUMBER(now_us)}, 2, on_claim_row);
    else
        status = read_page(r, HF__SQL_CLAIMS_END, HF__SQL_CLAIMS, now_us, on_claim_row);
    if (status == HF_OK)
        status = txn->ops->now(txn->conn, &now_us, txn->err);
    if (status == HF_OK)
        hf__sql_list_complete(r->listing, now_us);
    return status;
}

static int read_marks(reading *r)
{
    hf__sql_value name = HF__BYTES(r->request->name, r->request->name_len);
    int64_t       wall_us = hf__wall_us();

    if (r->request->name != NULL)
        return run(r, HF__SQL_MARK, (hf__sql_value[]){HF__NUMBER(wall_us), name}, 2, on_mark_row);
    return read_page(r, HF__SQL_MARKS_END, HF__SQL_MARKS, wall_us, on_mark_row);
}

int hf__txn_list(hf__txn *txn, hf_request *request, hf__sql_page *page, hf__listing *listing)
{
    reading r = {txn, request, page, listing};
    int     status = txn->ops->begin(txn->conn, false, request->deadline_us, &request->err);

    if (status != HF_OK)
        return status;
    txn->err = &request->err;
    status = request->verb == HF_VERB_LIST_MARKS ? read_marks(&r) : read_claims(&r);
    txn->ops->rollback(txn->conn);
    return status;
}

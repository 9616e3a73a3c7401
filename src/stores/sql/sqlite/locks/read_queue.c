/* SPDX-License-Identifier: MIT */
/* See read_queue.h. */
#include "stores/sql/sqlite/locks/read_queue.h"

#include "base/error.h"
#include "base/id.h"

#define HEAD_WAITERS 8  /* two would do, but a short queue then takes one statement */
#define COUNTED_MAX 500 /* a position appears only in a message, and each waiter would count again and again */

typedef struct reader {
    hf__txn  *txn;
    hf__tally others; /* all places but the claim's own */
    bool      failed;
} reader;

static bool add_place(void *arg, const hf__sql_value *columns, int count)
{
    reader    *r = arg;
    hf__place *place;

    if (count < HF__SQL_PLACE_COLUMNS)
        return true;
    place = hf__queue_add(&r->txn->queue);
    r->failed = place == NULL;
    if (place != NULL)
        hf__sql_place_read(place, columns);
    return !r->failed;
}

static bool add_to_head(void *arg, const hf__sql_value *columns, int count)
{
    reader          *r = arg;
    const hf__queue *queue = &r->txn->queue;
    size_t           index = queue->count;

    if (!add_place(r, columns, count))
        return false;
    if (index < queue->count && !hf__id_equal(&queue->places[index].id, &r->txn->excerpt_for->id))
        hf__tally_add(&r->others, hf__place_demand(&queue->places[index]));
    return r->others.waiters < HEAD_WAITERS;
}

static int read_rows(reader *r, int statement, const hf__sql_value *args, int count, hf__sql_row_fn *each)
{
    hf__txn *txn = r->txn;
    int      status = txn->ops->run(txn->conn, statement, args, count, each, r, NULL, txn->err);

    if (status == HF_OK && r->failed)
        return hf__fail(txn->err, HF_EEXHAUSTED, "out of memory while reading the claims of a name");
    return status;
}

static int read_from_start(reader *r, hf__sql_row_fn *each)
{
    hf__sql_value args[] = {HF__BYTES(r->txn->name, r->txn->name_len)};

    r->txn->queue.count = 0;
    return read_rows(r, HF__SQL_QUEUE, args, 1, each);
}

/* Replaces all that follows the head. */
static int read_neighbours(reader *r, int64_t ticket)
{
    hf__txn      *txn = r->txn;
    int64_t       head_end = txn->queue.places[txn->head_count - 1].ticket;
    hf__sql_value args[] = {HF__BYTES(txn->name, txn->name_len), HF__NUMBER(head_end), HF__NUMBER(ticket)};

    txn->queue.count = txn->head_count;
    return ticket > head_end ? read_rows(r, HF__SQL_NEIGHBOURS, args, 3, add_place) : HF_OK;
}

static bool has_expired_place(const hf__txn *txn)
{
    for (size_t i = 0; i < txn->queue.count; i++)
        if (txn->queue.places[i].expires_us <= txn->now_us)
            return true;
    return false;
}

int hf__txn_read_queue(hf__txn *txn)
{
    txn->excerpt_for = NULL;
    return read_from_start(&(reader){.txn = txn}, add_place);
}

/* An attempt stores the ticket in the claim's cookie before it commits, so the claim has no live row elsewhere. */
int hf__txn_read_excerpt(hf__txn *txn, const hf_claim *claim)
{
    reader r = {.txn = txn};
    int    status;

    txn->excerpt_for = claim;
    if ((status = read_from_start(&r, add_to_head)) != HF_OK)
        return status;
    if (r.others.waiters < HEAD_WAITERS) {
        txn->excerpt_for = NULL;
        return HF_OK;
    }
    txn->head_count = txn->queue.count;
    status = read_neighbours(&r, claim->cookie);
    if (status == HF_OK && hf__queue_find(&txn->queue, &claim->id) == NULL)
        status = read_neighbours(&r, INT64_MAX);
    return status == HF_OK && has_expired_place(txn) ? hf__txn_read_queue(txn) : status;
}

static int count_gap(hf__txn *txn, int64_t *count)
{
    const hf__place *after = txn->queue.places + txn->head_count;
    hf__sql_value    args[] = {HF__BYTES(txn->name, txn->name_len), HF__NUMBER(after[-1].ticket),
                               HF__NUMBER(after->ticket), HF__NUMBER(COUNTED_MAX)};

    return txn->ops->run(txn->conn, HF__SQL_COUNT_BETWEEN, args, 4, hf__sql_number_row, count, NULL, txn->err);
}

int hf__txn_position(hf__txn *txn, const hf__place *place, int64_t *position)
{
    bool    is_after_gap = txn->excerpt_for != NULL && place >= txn->queue.places + txn->head_count;
    int64_t left_out = 0;
    int     status = is_after_gap ? count_gap(txn, &left_out) : HF_OK;

    *position = left_out < COUNTED_MAX ? hf__queue_position(&txn->queue, place) + left_out : 0;
    return status;
}

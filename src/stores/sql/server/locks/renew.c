/* SPDX-License-Identifier: MIT */
/*
 * The renew operation: chunks of claims, the most urgent first. Each chunk is one round trip and one commit.
 *
 * A slow server and a dead connection look the same (contract 26). So the first connection waits as long as a reply is
 * useful, and from the request's deadline on, new connections repeat the batch beside it. Any reply will do, because
 * the lease counts from before the first send. A repetition does not queue behind the row locks of the first copy: it
 * would add a second slow commit, which would delay the next renewal.
 */
#include "stores/sql/server/locks/renew.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/os/poll.h"
#include "base/time/clock.h"
#include "stores/shared/race.h"
#include "stores/sql/server/client/cookie.h"
#include "stores/sql/server/client/opening.h"
#include "stores/sql/server/client/round_trip.h"
#include "stores/sql/server/driver/statements.h"

#define CHUNK 500
#define TICKET_SIZE 24
#define SET_LEAST 16 /* claims for which one statement pays */
#define PAUSE_MS 100 /* between two new connections */

/* The current chunk on one connection. */
typedef struct chunk_try {
    hf__db_conn *conn;
    hf__batch    batch;
    bool         repeats;
    bool         as_set; /* one statement renews all claims */
    size_t       before; /* statements before those of the claims */
    atomic_int   status;
    hf_error     err;
    int64_t      changed[CHUNK + 3];
    bool         live[CHUNK]; /* for the claims that are only inspected */
} chunk_try;

typedef struct renew_state {
    hf__db     *db;
    hf_request *request;
    hf_renewal *chunk[CHUNK]; /* sorted by name and ticket, so that two clients cannot deadlock */
    size_t      left;         /* the request's first so many renewals have been in no chunk */
    size_t      count;        /* of the chunk */
    chunk_try   first, second;
} renew_state;

static int by_name_and_ticket(const void *a, const void *b)
{
    const hf_claim *x = (*(hf_renewal *const *)a)->claim, *y = (*(hf_renewal *const *)b)->claim;
    size_t          min = x->name_len < y->name_len ? x->name_len : y->name_len;
    int             order = memcmp(x->name, y->name, min);

    if (order != 0)
        return order;
    if (x->name_len != y->name_len)
        return x->name_len < y->name_len ? -1 : 1;
    return x->cookie < y->cookie ? -1 : x->cookie > y->cookie;
}

/* ---- One chunk --------------------------------------------------------------------------------------------------- */

/* HF__DB_INSPECT returns the claim's index in the chunk if the claim is live. */
static bool on_inspect_row(void *arg, const hf__sql_value *columns, int count)
{
    chunk_try *try = arg;

    if (count == 1 && columns[0].number >= 0 && columns[0].number < CHUNK)
        try->live[columns[0].number] = true;
    return true;
}

static void discard_rows(void *arg)
{
    chunk_try *try = arg;

    memset(try->live, 0, sizeof try->live);
}

static void add_statement(const renew_state *op, hf__batch *batch, int statement, size_t i)
{
    const hf_renewal *renewal = op->chunk[i];
    const hf_claim   *claim = renewal->claim;
    int64_t           fourth = statement == HF__DB_INSPECT ? (int64_t)i : hf__after_ms(0, renewal->lease_ms);
    hf__sql_value     args[] = {HF__BYTES(claim->name, claim->name_len), HF__NUMBER(hf__cookie_ticket(claim->cookie)),
                                HF__BYTES(claim->id.bytes, sizeof claim->id.bytes), HF__NUMBER(fourth), HF__NUMBER(0)};

    hf__batch_add(batch, statement, args, 5);
}

static bool is_one_set(const renew_state *op)
{
    for (size_t i = 0; i < op->count; i++)
        if (op->chunk[i]->lease_ms <= 0 || op->chunk[i]->lease_ms != op->chunk[0]->lease_ms)
            return false;
    return op->count >= SET_LEAST;
}

/* The names find the rows. A key is a claim's id and then its ticket in decimal digits, because a late copy of an
 * attempt may have queued a broken claim anew. */
static void add_set(const renew_state *op, hf__batch *batch)
{
    hf__batch keys;

    hf__batch_init(&keys, batch->dialect, batch->ascii);
    for (size_t i = 0; i < op->count; i++) {
        const hf_claim *claim = op->chunk[i]->claim;
        char            key[sizeof(hf_id) + TICKET_SIZE];
        int digits = snprintf(key + sizeof(hf_id), TICKET_SIZE, "%" PRId64, hf__cookie_ticket(claim->cookie));
        memcpy(key, claim->id.bytes, sizeof(hf_id));
        hf__batch_add_item(&keys, HF__BYTES(key, sizeof(hf_id) + (size_t)digits), i, op->count);
    }
    hf__batch_add_set(batch, HF__DB_RENEW_ALL, &keys, &HF__NUMBER(hf__after_ms(0, op->chunk[0]->lease_ms)), 1);
    for (size_t i = 0; i < op->count; i++)
        hf__batch_add_item(batch, HF__BYTES(op->chunk[i]->claim->name, op->chunk[i]->claim->name_len), i, op->count);
    hf__batch_free(&keys);
}

static void build_batch(const renew_state *op, chunk_try *try)
{
    size_t renewed = 0;

    while (renewed < op->count && op->chunk[renewed]->lease_ms <= 0)
        renewed++;
    hf__batch_clear(&try->batch);
    hf__batch_add(&try->batch, HF__DB_BEGIN, NULL, 0);
    if (try->repeats && renewed < op->count)
        add_statement(op, &try->batch, HF__DB_LOCK_NOW, renewed);
    try->before = try->batch.count;
    if (try->as_set)
        add_set(op, &try->batch);
    for (size_t i = 0; i < op->count && !try->as_set; i++)
        add_statement(op, &try->batch, op->chunk[i]->lease_ms > 0 ? HF__DB_RENEW : HF__DB_INSPECT, i);
    hf__batch_add(&try->batch, HF__DB_COMMIT, NULL, 0);
}

static void select_chunk(renew_state *op)
{
    op->count = MIN(MIN(op->left, CHUNK), hf__pace_limit(&op->db->renewal_pace));
    for (size_t i = 0; i < op->count; i++)
        op->chunk[i] = &op->request->renew.renewals[--op->left];
    qsort(op->chunk, op->count, sizeof op->chunk[0], by_name_and_ticket);
}

static int send_batch(renew_state *op, chunk_try *try, int64_t deadline_us)
{
    hf__reply reply = {.row = on_inspect_row,
                       .arg = try,
                       .restart = discard_rows,
                       .changed = try->changed,
                       .capacity = CHUNK + 3,
                       .no_retry = try->repeats};

    build_batch(op, try);
    discard_rows(try);
    return hf__db_round_trip(op->db, try->conn, &try->batch, deadline_us, &reply, &try->err);
}

/* A set tells only how many claims it has renewed. If one is missing, each claim gets its own statement. */
static int send_chunk(renew_state *op, chunk_try *try, int64_t deadline_us)
{
    int status;

    try->as_set = is_one_set(op);
    status = send_batch(op, try, deadline_us);
    if (status == HF_OK && try->as_set && try->changed[try->before] != (int64_t)op->count) {
        try->as_set = false;
        status = send_batch(op, try, deadline_us);
    }
    try->status = status;
    return status;
}

static void answer_chunk(renew_state *op, const chunk_try *try)
{
    for (size_t i = 0; i < op->count; i++) {
        if (try->as_set)
            op->chunk[i]->answer = HF_RENEWAL_RENEWED;
        else if (op->chunk[i]->lease_ms > 0)
            op->chunk[i]->answer = try->changed[try->before + i] > 0 ? HF_RENEWAL_RENEWED : HF_RENEWAL_GONE;
        else
            op->chunk[i]->answer = try->live[i] ? HF_RENEWAL_HELD : HF_RENEWAL_GONE;
    }
}

/* ---- The first chunk, which may be slow -------------------------------------------------------------------------- */

/* Returns false if the wait was cancelled. */
static bool pause_unless_stopped(int stop_fd, int64_t ms)
{
    return hf__poll(&(struct pollfd){.fd = stop_fd, .events = POLLIN}, 1, hf__after_ms(0, ms)) == 0;
}

/* Goes on while the first connection waits. The server may be slow too, so each batch gets twice as much time as the
 * one before. */
static int repeat_on_new_connections(renew_state *op, int stop_fd)
{
    chunk_try *try = &op->second;
    int64_t    timeout_ms = op->db->base.env->server_timeout_ms, wait_ms = timeout_ms;
    int64_t    useful_until_us = op->request->renew.useful_until_us;

    while (op->first.status == HF_BUSY) {
        bool locked = false;
        if (hf__db_ensure_open(op->db, try->conn, useful_until_us, NULL) == HF_OK) {
            int64_t until_us = hf__after_ms(hf__now_us(), wait_ms);
            if (send_chunk(op, try, MIN(until_us, useful_until_us)) == HF_OK)
                return HF_OK;
            wait_ms *= hf__now_us() >= until_us ? 2 : 1;
            locked = try->conn->error_class == HF__ERROR_RETRY;
        }
        if (!pause_unless_stopped(stop_fd, locked ? timeout_ms / 2 : PAUSE_MS))
            break;
    }
    return HF_EUNREACHABLE;
}

static int run_try(void *arg, int index, int stop_fd)
{
    renew_state *op = arg;
    hf__db_conn *conn = index == 0 ? op->first.conn : op->second.conn;
    int          status;

    conn->stop_fd = stop_fd;
    status = index == 0 ? send_chunk(op, &op->first, op->request->renew.useful_until_us)
                        : repeat_on_new_connections(op, stop_fd);
    conn->stop_fd = 0;
    return status;
}

/* The second connection is not from the pool, whose other connections may be busy or dead too. If it has won, it takes
 * the place of the first. Returns false if there is no race. */
static bool race_chunk(renew_state *op)
{
    const hf_request *request = op->request;
    hf__db_conn       spare = {.number = HF__POOL_ANY};
    const hf__race    race = {2, request->deadline_us - hf__now_us(), op->db->closing.fd, run_try, op};
    bool              raced;

    if (request->renew.useful_until_us <= request->deadline_us ||
        (spare.native = calloc(1, op->db->driver->size)) == NULL)
        return false;
    op->second.conn = &spare;
    op->second.repeats = true;
    hf__batch_init(&op->second.batch, op->db->driver->dialect, op->db->ascii);
    raced = hf__race_run(&race);
    hf__batch_free(&op->second.batch);
    op->second.conn = NULL;
    if (op->second.status == HF_OK)
        hf__pool_adopt(&op->db->pool, op->first.conn, &spare);
    hf__pool_close_conn(&op->db->pool, &spare);
    free(spare.native);
    return raced;
}

static int renew_first_chunk(renew_state *op)
{
    op->first.status = op->second.status = HF_BUSY; /* no result yet */
    select_chunk(op);
    if (!race_chunk(op))
        send_chunk(op, &op->first, op->request->deadline_us);
    if (op->first.status != HF_OK && op->second.status != HF_OK) {
        op->request->err = op->first.err;
        return op->first.status;
    }
    answer_chunk(op, op->first.status == HF_OK ? &op->first : &op->second);
    return HF_OK;
}

/* ---- The request ------------------------------------------------------------------------------------------------- */

/* A chunk that timed out would cost the connection. So none is sent without twice the time that the last one took. */
static bool has_time_for_chunk(const renew_state *op, int64_t last_sent_us)
{
    int64_t now_us = hf__now_us();

    return now_us + 2 * (now_us - last_sent_us) < op->request->deadline_us;
}

/* A chunk that outlasts the server timeout hides from the core that the client is behind. But one slow chunk
 * may only have met a slow commit. */
static void note_pace(const renew_state *op, int64_t sent_us)
{
    hf__pace_sample sample = {.answered = op->count,
                              .took_ms = hf__ms_until(hf__now_us(), sent_us) + 1,
                              .lease_ms = op->request->renew.renewals[op->request->renew.count - 1].claim->lease_ms};
    int64_t         timeout_ms = op->db->base.env->server_timeout_ms;
    bool            slow = sample.took_ms > timeout_ms * 3 / 4;

    if (atomic_exchange(&op->db->renewal_was_slow, slow) || !slow || hf__pace_limit(&op->db->renewal_pace) == SIZE_MAX)
        hf__pace_note(&op->db->renewal_pace, &sample, timeout_ms);
}

/* If a later chunk fails, the answers so far still count. The core repeats the rest (contract 28). */
static int renew_all(renew_state *op)
{
    int64_t sent_us = hf__now_us();
    int     status = renew_first_chunk(op);

    if (status != HF_OK)
        return status;
    note_pace(op, sent_us);
    while (op->left > 0 && has_time_for_chunk(op, sent_us)) {
        sent_us = hf__now_us();
        select_chunk(op);
        if (send_chunk(op, &op->first, op->request->deadline_us) != HF_OK)
            break;
        answer_chunk(op, &op->first);
    }
    for (size_t i = 0; i < op->left; i++)
        op->request->renew.renewals[i].answer = HF_RENEWAL_DEFERRED;
    return HF_OK;
}

int hf__db_renew(hf__db *db, hf_request *request)
{
    renew_state   op = {.db = db, .request = request, .left = request->renew.count};
    hf__pool_wish wish = {.number = HF__POOL_ANY, .urgent = true, .renews = true};
    int           status;

    if (request->renew.count == 0)
        return HF_OK;
    status = hf__db_checkout_for(db, wish, request->deadline_us, &op.first.conn, &op.first.batch, &request->err);
    if (status != HF_OK)
        return status;
    status = renew_all(&op);
    hf__db_checkin(db, op.first.conn, &op.first.batch);
    return status;
}

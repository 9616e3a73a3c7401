/* SPDX-License-Identifier: MIT */
/*
 * The fast path for an uncontended name. A client that knows that the queue is empty need not read it. It only draws
 * a ticket and inserts its row.
 *
 * The queue is empty if a claim joined an empty queue, has left, and no ticket was drawn after its own. Every claim
 * and every tombstone draws a ticket. On PostgreSQL, where the extra write is cheap, the leaving claim sets `idle`
 * in the lock's row. On MySQL the client remembers its last ticket, and draws the next only if that is still the
 * last.
 *
 * The queue is also empty if the claim creates the lock's row and finds no other claim. That search is needed because
 * a sweep may delete the row of a name that has been held for long. It may miss a claim that joins meanwhile, but that
 * claim's row is then in the way: no sweep deletes it before this attempt's deadline. A client tries this for an
 * unknown name once several in a row have been new.
 *
 * The client remembers contended names by their hash only. A wrong guess costs one round trip.
 */
#include "stores/sql/server/locks/uncontended.h"

#include <stdlib.h>
#include <string.h>

#include "base/time/clock.h"
#include "stores/shared/note.h"
#include "stores/sql/server/client/cookie.h"
#include "stores/sql/server/client/round_trip.h"
#include "stores/sql/server/driver/statements.h"

#define UNKNOWN 0     /* the name may have no row yet */
#define UNCONTENDED 1 /* try the fast path */
#define CONTENDED 16  /* this many attempts take the slow path */
#define NEW_IN_A_ROW 8

/* The low bits of a name's hash choose its hint. The hint has its value there, and keeps the other bits. Without them,
 * each new name would pass for a known one, and would take three round trips. */
static unsigned hint_of(hf__db *db, unsigned hash)
{
    unsigned hint = atomic_load_explicit(&db->hints[hash % HF__HINTS], memory_order_relaxed);

    return hint / HF__HINTS == hash / HF__HINTS ? hint % HF__HINTS : UNKNOWN;
}

static void set_hint(hf__db *db, unsigned hash, unsigned value)
{
    atomic_store_explicit(&db->hints[hash % HF__HINTS], hash / HF__HINTS * HF__HINTS + value, memory_order_relaxed);
}

static unsigned hash_of(const hf_claim *claim)
{
    return hf__db_name_hash(claim->name, claim->name_len);
}

/* ---- The cache of idle names ------------------------------------------------------------------------------------- */

static hf__db_idle_name *idle_name_of(hf__db *db, const hf_claim *claim)
{
    return &db->idle_names[hash_of(claim) % HF__HINTS];
}

/* If memory runs out, the name is not cached. */
static void remember_idle(hf__db *db, const hf_claim *claim, int64_t ticket)
{
    hf__db_idle_name *idle = idle_name_of(db, claim);

    pthread_mutex_lock(&db->idle_names_mutex);
    if (idle->name == NULL || idle->len != claim->name_len || memcmp(idle->name, claim->name, idle->len) != 0) {
        free(idle->name);
        idle->name = malloc(claim->name_len);
        idle->len = claim->name_len;
        if (idle->name != NULL)
            memcpy(idle->name, claim->name, idle->len);
    }
    idle->ticket = ticket;
    pthread_mutex_unlock(&db->idle_names_mutex);
}

/* Consumes the cached ticket. Returns 0 if the name is not known to be idle. */
static int64_t take_idle_ticket(hf__db *db, const hf_claim *claim)
{
    hf__db_idle_name *idle = idle_name_of(db, claim);
    int64_t           ticket = 0;

    pthread_mutex_lock(&db->idle_names_mutex);
    if (idle->name != NULL && idle->len == claim->name_len && memcmp(idle->name, claim->name, idle->len) == 0) {
        ticket = idle->ticket;
        idle->ticket = 0;
    }
    pthread_mutex_unlock(&db->idle_names_mutex);
    return ticket;
}

void hf__db_idle_names_free(hf__db *db)
{
    for (int i = 0; i < HF__HINTS; i++)
        free(db->idle_names[i].name);
    pthread_mutex_destroy(&db->idle_names_mutex);
}

/* ---- Contention hints -------------------------------------------------------------------------------------------- */

bool hf__db_take_uncontended_hint(hf__db *db, const hf_claim *claim, int64_t *last)
{
    unsigned hash = hash_of(claim), now = hint_of(db, hash);

    *last = 0;
    if (now > UNCONTENDED)
        set_hint(db, hash, now - 1);
    if (now == UNKNOWN && atomic_load(&db->new_names) >= NEW_IN_A_ROW) {
        *last = HF__DB_NO_ROW;
        return true;
    }
    if (now != UNCONTENDED)
        return false;
    if (!db->driver->dialect->has_idle_column)
        *last = take_idle_ticket(db, claim);
    return db->driver->dialect->has_idle_column || *last > 0;
}

bool hf__db_has_seen(hf__db *db, const hf_claim *claim)
{
    return hint_of(db, hash_of(claim)) != UNKNOWN;
}

void hf__db_update_hint(hf__db *db, const hf_claim *claim, bool alone)
{
    unsigned hash = hash_of(claim);

    if (alone)
        set_hint(db, hash, UNCONTENDED);
    else if (hint_of(db, hash) <= UNCONTENDED)
        set_hint(db, hash, CONTENDED);
}

void hf__db_count_unknown_name(hf__db *db, bool was_new)
{
    if (!was_new)
        atomic_store(&db->new_names, 0);
    else if (atomic_load(&db->new_names) < NEW_IN_A_ROW)
        atomic_fetch_add(&db->new_names, 1);
}

void hf__db_add_join(const hf__db *db, const hf__db_conn *conn, hf__batch *batch, const hf_request *request,
                     int statement)
{
    const hf_store_env *env = db->base.env;
    const hf_claim     *claim = request->claim;
    const char         *note = hf__claim_note(claim, env);
    bool                locks = hf__db_takes_named_locks(db, conn);
    char                named_lock[HF__NAMED_LOCK_SIZE];
    hf__sql_value       args[] = {
        HF__BYTES(claim->name, claim->name_len),
        HF__BYTES(claim->id.bytes, sizeof claim->id.bytes),
        HF__NUMBER(claim->kind),
        HF__NUMBER(claim->mode),
        HF__NUMBER(hf__claim_demand(claim).capacity),
        HF__NUMBER(hf__claim_demand(claim).weight),
        HF__NUMBER(hf__after_ms(0, claim->lease_ms)),
        HF__BYTES(env->client.bytes, sizeof env->client.bytes),
        HF__TEXT(env->host),
        HF__TEXT(env->program),
        HF__TEXT(note),
        HF__NUMBER(env->pid),
        HF__NUMBER(request->not_after_us > 0 ? request->not_after_us : INT64_MAX),
        HF__NUMBER(request->attempt.queue),
        HF__BYTES(named_lock, 0),
    };

    hf__db_named_lock(&claim->id, named_lock);
    args[14] = HF__TEXT(named_lock);
    hf__batch_add(batch, statement + locks, args, locks ? 15 : 14);
    if (locks)
        hf__db_unlock_on_undo(batch, &claim->id);
}

/* ---- Acquire ----------------------------------------------------------------------------------------------------- */

static bool on_ticket_row(void *arg, const hf__sql_value *columns, int count)
{
    if (count == 1)
        *(int64_t *)arg = hf__sql_time_read(&columns[0]);
    return true;
}

static void reset_ticket(void *arg)
{
    *(int64_t *)arg = 0;
}

int hf__db_uncontended_join(hf__db *db, hf__db_conn *conn, hf__batch *batch, hf_request *request, int64_t last,
                            bool *granted)
{
    hf_claim *claim = request->claim;
    bool      has_idle_column = batch->dialect->has_idle_column;
    int64_t   ticket = 0, changed[3] = {0};
    hf__reply reply = {
        .row = on_ticket_row, .arg = &ticket, .restart = reset_ticket, .changed = changed, .capacity = 3};
    hf__sql_value args[] = {HF__BYTES(claim->name, claim->name_len), HF__NUMBER(last)};
    int           status;

    hf__batch_clear(batch);
    if (!has_idle_column) {
        hf__batch_add(batch, HF__DB_BEGIN, NULL, 0);
        hf__batch_add(batch, last == HF__DB_NO_ROW ? HF__DB_FIRST_TICKET : HF__DB_FAST_TICKET, args, 2);
    }
    hf__db_add_join(db, conn, batch, request, last == HF__DB_NO_ROW ? HF__DB_FIRST_JOIN : HF__DB_FAST_JOIN);
    if (!has_idle_column)
        hf__batch_add(batch, HF__DB_COMMIT, NULL, 0);
    status = hf__db_round_trip(db, conn, batch, request->deadline_us, &reply, &request->err);
    if (conn->error_class == HF__ERROR_UNMET) {
        request->err = (hf_error){0};
        status = HF_OK;
        ticket = 0;
    }
    *granted = status == HF_OK && ticket > 0 && (has_idle_column || changed[2] == 1);
    if (!*granted)
        return status;
    hf__db_update_hint(db, claim, true);
    claim->cookie = hf__cookie(ticket, true, conn->number);
    request->verdict.answer = HF_GRANTED;
    request->verdict.fence = ticket;
    request->verdict.lease_ms = claim->lease_ms;
    return HF_OK;
}

/* ---- Release ----------------------------------------------------------------------------------------------------- */

typedef struct leave_result {
    int64_t deleted, idle;
} leave_result;

static bool on_leave_row(void *arg, const hf__sql_value *columns, int count)
{
    if (count == 2)
        *(leave_result *)arg = (leave_result){columns[0].number, columns[1].number};
    return true;
}

static void reset_leave_result(void *arg)
{
    *(leave_result *)arg = (leave_result){0, 0};
}

/* Deletes the row only if it is unexpired; otherwise the slow path takes over. A successor is woken by the named
 * lock or by NOTIFY. The extra round trip for NOTIFY is made only if another claim has joined. */
int hf__db_uncontended_leave(hf__db *db, hf__db_conn *conn, hf__batch *batch, hf_request *request, hf__db_wakes *wakes)
{
    const hf_claim *claim = request->claim;
    bool            has_idle_column = batch->dialect->has_idle_column;
    hf__sql_value   args[] = {HF__BYTES(claim->name, claim->name_len), HF__NUMBER(hf__cookie_ticket(claim->cookie)),
                              HF__BYTES(claim->id.bytes, sizeof claim->id.bytes)};
    int64_t         changed[2] = {0};
    leave_result    result = {0, 0};
    hf__reply       reply = {
        .row = on_leave_row, .arg = &result, .restart = reset_leave_result, .changed = changed, .capacity = 2};
    int status;

    hf__batch_clear(batch);
    hf__batch_add(batch, HF__DB_FAST_LEAVE, args, 3);
    hf__db_add_own_unlock(db, batch, claim);
    reply.read_limit = 1;
    status = hf__db_round_trip(db, conn, batch, request->deadline_us, &reply, &request->err);
    if (status != HF_OK)
        return status;
    if (!has_idle_column)
        result = (leave_result){changed[0], 0};
    request->verdict.found = result.deleted > 0 || reply.in_doubt;
    hf__db_wakes_restart(wakes);
    if (!has_idle_column && result.deleted > 0)
        remember_idle(db, claim, hf__cookie_ticket(claim->cookie));
    if (has_idle_column && request->verdict.found && result.idle == 0)
        hf__db_notify(db, conn, batch, claim->name, claim->name_len, false, request->deadline_us);
    return HF_OK;
}

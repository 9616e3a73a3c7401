/* SPDX-License-Identifier: MIT */
#include "transaction/dialects/lock.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include <holdfast/guard.h>

#include "base/error.h"
#include "transaction/dialects/permission.h"
#include "transaction/values/digests.h"

#define ROLLBACK_WAIT_MS 1000 /* for the server to undo the work of a holder that was ended */
#define PAUSE_MAX_MS 10

enum { SQLITE_LOCKED = 6 };

static bool shares(const hf__lock_call *call)
{
    return call->lists.len > 0;
}

static const char *lists_of(const hf__lock_call *call)
{
    return shares(call) ? call->lists.bytes : call->digests.bytes;
}

static int refuse_without_transaction(const hf__lock_call *call)
{
    return hf__fail(&call->session->err, HF_ETRANSACTION, "cannot lock %s: no transaction is open; begin one first",
                    call->shown);
}

static int fail_to_lock(const hf__lock_call *call, const hf__sql_error *error)
{
    int status = hf__sql_error_of_lock(error, call->shown, &call->session->err);

    hf__session_note_take_over(call->session, error, &call->session->err);
    return status;
}

static int run_with(const hf__lock_call *call, const char *sql, const hf_param params[], size_t count)
{
    return hf__session_try(call->session, sql, params, count) ? HF_OK : fail_to_lock(call, &call->session->reply.error);
}

/* For a statement that follows the wait or the work. */
static int fail_afterwards(hf__session *session, const hf__sql_error *error)
{
    int status = hf__sql_error_of_own(error, &session->err);

    hf__session_note_take_over(session, error, &session->err);
    return status;
}

/* ------------------------------------------------------------------ PostgreSQL -------------------------------- */

static int call_routine(const hf__lock_call *call, const char *beginning)
{
    hf__buffer sql = {0};

    hf__buffer_print(&sql, "SELECT %s%s', %" PRId64 ")", beginning, lists_of(call),
                     hf__wait_left_in_database_ms(call->wait));
    int status = sql.failed ? hf__session_out_of_memory(call->session) : run_with(call, sql.bytes, NULL, 0);
    hf__buffer_finish(&sql);
    return status;
}

/* The routine answers with its error, because a timeout would otherwise fail the transaction, and the caller's COMMIT
 * would roll back in silence. */
static int try_work(const hf__lock_call *call)
{
    char          beginning[80], sqlstate[6] = "";
    hf__sql_error error;
    int           skipped = 0;

    snprintf(beginning, sizeof beginning, "holdfast_try_%s('%s', '", shares(call) ? "shared" : "work",
             call->tag[0] != '\0' ? call->tag : "-");
    int status = call_routine(call, beginning);
    if (status != HF_OK)
        return status;
    const char *answer = hf__tx_reply_first(&call->session->reply);
    sscanf(answer, "hf1:%*[^:]:%n", &skipped);
    if (strcmp(answer + skipped, "locked") == 0)
        return HF_OK;
    sscanf(answer, "hf1:%*[^:]:%5s%n", sqlstate, &skipped);
    hf__sql_error_set(&error, sqlstate, 0, answer + skipped);
    return fail_to_lock(call, &error);
}

int hf__lock_in_postgresql(const hf__lock_call *call)
{
    if (!call->session->adapter.in_transaction(call->session->connection))
        return refuse_without_transaction(call);
    if (call->scope == NULL)
        return try_work(call);
    return call_routine(call, shares(call) ? "holdfast_begin_shared('-', '" : "holdfast_lock('#holdfast-digests:");
}

int hf__lock_end_on_postgresql(const hf__lock_call *call, int status)
{
    hf__session *session = call->session;
    char         sql[100];

    if (status != HF_OK || call->tag[0] == '\0')
        return status;
    if (session->adapter.is_ready != NULL && !session->adapter.is_ready(session->connection))
        return hf__fail(&session->err, HF_ETRANSACTION,
                        "cannot prove that %s was kept, because the connection is busy; the work must read all "
                        "its results before it returns",
                        call->shown);
    snprintf(sql, sizeof sql, "SELECT holdfast_end_work('%s')", call->tag);
    return hf__session_try(session, sql, NULL, 0) ? HF_OK : fail_afterwards(session, &session->reply.error);
}

/* ------------------------------------------------------------------ MySQL ------------------------------------- */

int hf__lock_end_on_mysql(const hf__lock_call *call, int status)
{
    hf__sql_error error;

    if (hf__permission_end(call->session, call->tag, status == HF_OK, &error))
        return status;
    /* After these two, the caller would go on. */
    return status == HF_OK || status == HF_BUSY ? fail_afterwards(call->session, &error) : status;
}

static void add_note(hf_error *err, const char *words, const char *detail)
{
    size_t len = strlen(err->text);

    snprintf(err->text + len, sizeof err->text - len, "; %s%s", words, detail);
}

/* Returns what the routine says, or else the error. */
static const char *ask_for_take_over(hf__session *idle, const char *sql, bool *has_ended)
{
    static const char query[] =
        "SELECT CONCAT(@holdfast_ended IS NOT NULL, COALESCE(@holdfast_ended, @holdfast_obstacle, ''))";

    if (!hf__session_try(idle, sql, NULL, 0) || !hf__session_try(idle, query, NULL, 0))
        return idle->reply.error.message;
    const char *answer = hf__tx_reply_first(&idle->reply);
    *has_ended = answer[0] == '1';
    return answer + (answer[0] != '\0');
}

bool hf__end_silent_holders(hf__session *idle, const char *digests, const char *names, hf_error *busy)
{
    hf__buffer sql = {0};
    bool       has_ended = false;

    hf__buffer_print(&sql, "CALL holdfast_end_silent('%s')", digests);
    const char *report = sql.failed ? "out of memory" : ask_for_take_over(idle, sql.bytes, &has_ended);
    hf__buffer_finish(&sql);
    if (has_ended)
        hf__report_take_over(report, names);
    if (report[0] != '\0')
        add_note(busy, has_ended ? "call again, since " : "take-over has ended nobody: ", report);
    return has_ended;
}

static void defer_take_over(const hf__lock_call *call)
{
    hf__buffer_add(&call->scope->blocked, call->digests.bytes, call->digests.len);
    snprintf(call->scope->awaited, sizeof call->scope->awaited, "%s", call->shown);
}

/* After a failure, it has ended the work again, and says whether take-over should follow. */
static int enter(const hf__lock_call *call, int64_t wait_ms, bool *needs_take_over)
{
    hf__session *session = call->session;
    hf__wait     wait = hf__wait_begin(wait_ms, NULL);

    if (hf__permission_begin(session, call->tag, lists_of(call), shares(call), wait_ms))
        return HF_OK;
    int status = hf__sql_error_of_lock(&session->reply.error, call->shown, &session->err);
    *needs_take_over = hf__sql_error_needs_take_over(&session->reply.error, hf__wait_left_ms(wait) == 0);
    hf__session_note_take_over(session, &session->reply.error, &session->err);
    return hf__lock_end_on_mysql(call, status);
}

/* A transaction cannot see who blocks it. So take-over needs a second connection, or must follow the rollback. It comes
 * only after the whole wait, because a waiter that repeats its call loses its place in the server's queue. */
int hf__lock_in_mysql(const hf__lock_call *call)
{
    hf_error *err = &call->session->err;
    bool      needs_take_over = false;

    int status = enter(call, hf__wait_left_in_database_ms(call->wait), &needs_take_over);
    if (!needs_take_over)
        return status;
    int64_t left_ms = hf__wait_left_in_database_ms(call->wait);
    if (call->spare == NULL && call->scope == NULL)
        add_note(err, "take-over needs a second connection in the option `spare`", "");
    else if (call->spare == NULL)
        defer_take_over(call);
    else if (hf__end_silent_holders(call->spare, call->digests.bytes, call->shown, err) && status == HF_BUSY)
        return enter(call, left_ms > ROLLBACK_WAIT_MS ? left_ms : ROLLBACK_WAIT_MS, &needs_take_over);
    return status;
}

/* ------------------------------------------------------------------ SQLite ------------------------------------ */

/* Without its stamp, the lock would make this transaction's own grant stale. */
static const char *stamp_of(const hf__scope *scope, const char *digest)
{
    for (size_t i = 0; scope != NULL && i < scope->stamps.count; i++)
        if (strstr(scope->stamps.each[i], digest) != NULL)
            return scope->stamps.each[i];
    return "";
}

static int insert_names(const hf__lock_call *call)
{
    char digest[HF_NAME_DIGITS + 1] = "";
    int  status = HF_OK;

    for (size_t at = 0; at < call->digests.len && status == HF_OK; at += sizeof digest) {
        memcpy(digest, call->digests.bytes + at, HF_NAME_DIGITS);
        status = run_with(call, hf_guard_statement("sqlite", "lock"),
                          HF_PARAMS(hf_text(digest), hf_text(stamp_of(call->scope, digest))));
    }
    return status;
}

/* SQL has no question for this. But in each journal mode, a checkpoint is refused after the transaction has read. */
static bool has_read(hf__session *session)
{
    return !hf__session_try(session, "PRAGMA main.wal_checkpoint(PASSIVE)", NULL, 0) &&
           session->reply.error.number == SQLITE_LOCKED;
}

/* A reader must not wait: it would either keep the writer from committing, or miss that commit. */
int hf__lock_in_sqlite(const hf__lock_call *call)
{
    hf__session *session = call->session;
    hf__wait     wait = hf__wait_begin(hf__wait_left_in_database_ms(call->wait), NULL);

    if (!session->adapter.in_transaction(session->connection))
        return refuse_without_transaction(call);
    int status = insert_names(call);
    if (status == HF_BUSY && has_read(session))
        return hf__fail(&session->err, HF_RETRY,
                        "cannot lock %s: this transaction has read beside a writer; roll back and start over. To avoid "
                        "that, lock before the first read, or use BEGIN IMMEDIATE",
                        call->shown);
    while (status == HF_BUSY && hf__wait_left_ms(wait) > 0) {
        (void)hf__wait_pause(PAUSE_MAX_MS, NULL, NULL); /* only a stop makes it fail */
        status = insert_names(call);
    }
    return status;
}

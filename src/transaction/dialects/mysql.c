/* SPDX-License-Identifier: MIT */
/*
 * The steps of a transaction on MySQL and MariaDB. It uses holdfast_begin and holdfast_end, which a protected table
 * demands. Where those are missing or not granted, it uses the older pair, holdfast_open and holdfast_close.
 * With a lock, it first tries holdfast_begin_v2, which can take over from a silent holder.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <holdfast/guard.h>

#include "base/error.h"
#include "transaction/dialects/lock.h"
#include "transaction/dialects/missing.h"
#include "transaction/dialects/scope.h"

#define DATABASE_IS_DENIED 1044
#define SERVER_IS_READ_ONLY 1290
#define KEY_HAS_MARK 31006       /* LK006 */
#define TABLE_IS_PROTECTED 31012 /* LK012 */
#define LARGE_STATEMENT (128u << 10)

/* Otherwise the setting completion_type could begin another transaction, or close the connection. */
#define AND_NOTHING_ELSE " AND NO CHAIN NO RELEASE"

/* In MariaDB's sql_mode ORACLE, BEGIN would open a block. */
static int begin_and_run(hf__session *session, const char *sql)
{
    return hf__session_run_both(session, "START TRANSACTION", sql, hf__session_run);
}

static int run_and_commit(hf__session *session, const char *sql)
{
    return hf__session_run_both(session, sql, "COMMIT" AND_NOTHING_ELSE, hf__session_run_commit);
}

static int read_answer(hf__scope *scope)
{
    int status = hf__session_run(scope->session, hf_guard_statement("mysql", "answer"));

    return status == HF_OK ? hf__scope_take_answer(scope) : status;
}

/* Without a key, the only answer is "run". */
static int call_open(hf__scope *scope, hf__send_fn *send)
{
    scope->uses_older_pair = true;
    hf__routine_begin(scope, "CALL holdfast_open");
    hf__routine_add_opening(scope);
    int status = hf__routine_send(scope, send);
    return status == HF_OK && scope->mark.key != NULL ? read_answer(scope) : status;
}

static int call_begin(hf__scope *scope, const char *call, hf__send_fn *send)
{
    scope->uses_older_pair = false;
    hf__routine_begin(scope, call);
    hf__routine_add_opening(scope);
    hf__routine_add_flag(scope, true); /* each answer but "run" raises an error */
    int status = hf__routine_send(scope, send);
    return status != HF_OK && scope->session->err.sys == KEY_HAS_MARK ? read_answer(scope) : status;
}

static bool lacks_routine(const hf__scope *scope, int status)
{
    return status == HF_ETRANSACTION && hf__sql_error_is_missing_schema(&scope->session->reply.error);
}

static int open_without_take_over(hf__scope *scope, size_t fingerprint, hf__send_fn *send)
{
    if (hf__missing_is_noted(HF_ROUTINE_BEGIN, fingerprint))
        return call_open(scope, send);
    int status = call_begin(scope, "CALL holdfast_begin", send);
    if (lacks_routine(scope, status) && (status = call_open(scope, hf__session_run)) == HF_OK)
        hf__missing_note(HF_ROUTINE_BEGIN, fingerprint);
    return status;
}

/* holdfast_begin_v2 tells of a take-over only in the words of its error. */
static void report_take_over(const hf__scope *scope)
{
    const char *ended = strstr(scope->session->reply.error.message, "take-over has ended");

    if (ended != NULL)
        hf__report_take_over(ended, scope->awaited);
}

static int open_scope(hf__scope *scope)
{
    size_t fingerprint = hf__missing_fingerprint(scope->session);

    if (scope->stamps.count == 0 || hf__missing_is_noted(HF_ROUTINE_BEGIN_V2, fingerprint))
        return open_without_take_over(scope, fingerprint, begin_and_run);
    int status = call_begin(scope, "CALL holdfast_begin_v2", begin_and_run);
    if (status == HF_RETRY || status == HF_BUSY)
        report_take_over(scope);
    if (lacks_routine(scope, status) && (status = open_without_take_over(scope, fingerprint, hf__session_run)) == HF_OK)
        hf__missing_note(HF_ROUTINE_BEGIN_V2, fingerprint);
    return status;
}

/* The server would answer a statement beyond its limit by closing the connection. */
static int check_size(hf__session *session, size_t len)
{
    int status = hf__session_run(session, "SELECT @@max_allowed_packet");

    if (status != HF_OK)
        return status;
    unsigned long long limit = strtoull(hf__tx_reply_first(&session->reply), NULL, 10);
    if (limit == 0 || len < limit)
        return HF_OK;
    return hf__fail(&session->err, HF_EINVALID,
                    "the result needs a statement of %zu bytes, but max_allowed_packet is %llu; return a smaller "
                    "result, or raise that setting of the server",
                    len, limit);
}

static int commit(hf__scope *scope)
{
    if (scope->uses_older_pair) {
        if (scope->has_locked) /* only holdfast_end clears the permission to write */
            hf__session_clean_up(scope->session, hf_guard_statement("mysql", "clear"));
        hf__routine_begin(scope, "CALL holdfast_close");
        hf__routine_add_key(scope);
        hf__routine_add_result(scope);
    } else {
        hf__routine_begin(scope, "CALL holdfast_end");
        hf__routine_add_result(scope);
        hf__routine_add_flag(scope, false); /* no witness, since no statement can come before the commit */
    }
    int status = scope->sql.len < LARGE_STATEMENT ? HF_OK : check_size(scope->session, scope->sql.len);
    return status == HF_OK ? hf__routine_send(scope, run_and_commit) : status;
}

/* No rollback resets the variable that lets this connection write to protected tables. */
static void roll_back(hf__session *session)
{
    if (session->err.sys == TABLE_IS_PROTECTED) /* so the schema has been upgraded */
        hf__missing_forget_all();
    hf__session_clean_up(session, hf_guard_statement("mysql", "clear"));
    hf__session_clean_up(session, "ROLLBACK" AND_NOTHING_ELSE);
}

static bool is_needed(const char *statement, const char *existing)
{
    const char *condition = strstr(statement, "IF NOT EXISTS holdfast_");
    char        name[65], entry[sizeof name + 2];

    if (condition == NULL || sscanf(condition, "IF NOT EXISTS %64[a-z0-9_]", name) != 1)
        return true;
    snprintf(entry, sizeof entry, "<%s>", name);
    return strstr(existing, entry) == NULL;
}

static int check_version(hf__session *session)
{
    int status = hf__session_run(session, hf_guard_statement("mysql", "too_old"));

    if (status == HF_OK && strstr(hf__tx_reply_first(&session->reply), "MySQL") != NULL)
        return hf__fail(&session->err, HF_EUNSUPPORTED, "%s", hf__tx_reply_first(&session->reply));
    return status;
}

/* The calls work with an older schema, so a program that may not upgrade it can still start. */
static bool may_stay_older(const hf__session *session, const char *existing)
{
    bool is_whole = strstr(existing, "<holdfast_guards>") != NULL && strstr(existing, "<holdfast_done>") != NULL &&
                    strstr(existing, "<holdfast_check_definer>") != NULL; /* each schema ends with it */

    return is_whole && (session->err.sys == DATABASE_IS_DENIED || session->err.sys == SERVER_IS_READ_ONLY);
}

static int create_missing(hf__session *session)
{
    const char *sql;
    int         status = hf__session_run(session, hf_guard_statement("mysql", "existing"));
    hf_reply    existing = session->reply;

    session->reply = (hf_reply){0}; /* or the next statement would free the list */
    for (size_t i = 0; status == HF_OK && (sql = hf_guard_schema("mysql", i)) != NULL; i++)
        if (is_needed(sql, hf__tx_reply_first(&existing)))
            status = hf__session_run(session, sql);
    if (status != HF_OK && may_stay_older(session, hf__tx_reply_first(&existing))) {
        fprintf(stderr, /* where libpq prints the same warning of PostgreSQL */
                "holdfast: the schema of the guards stays at an older version: %s; install it as its owner, on the "
                "primary\n",
                session->reply.error.message);
        status = HF_OK;
    }
    hf__tx_reply_clear(&existing);
    return status;
}

static int install(hf__session *session)
{
    int status = check_version(session);

    if (status == HF_OK)
        status = create_missing(session);
    if (session->adapter.in_transaction(session->connection)) /* without autocommit, the checks have begun one */
        hf__session_clean_up(session, "ROLLBACK" AND_NOTHING_ELSE);
    hf__missing_forget_all();
    return status;
}

const hf__scope_dialect hf__scope_mysql = {
    .name = "mysql",
    .open = open_scope,
    .commit = commit,
    .roll_back = roll_back,
    .lock = hf__lock_in_mysql,
    .install = install,
    .prune = "CALL holdfast_prune()",
    .take_over = "CALL holdfast_take_over",
};

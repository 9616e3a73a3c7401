/* SPDX-License-Identifier: MIT */
/* The steps of a transaction on MySQL and MariaDB. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <holdfast/guard.h>

#include "base/error.h"
#include "transaction/dialects/lock.h"
#include "transaction/dialects/scope.h"

#define KEY_HAS_MARK 31006 /* LK006 */
#define LARGE_STATEMENT (128u << 10)
#define ROWS_PER_SWEEP 64
#define BYTES_PER_ROW 4096

/* The flags of holdfast_begin's last argument. */
enum { RAISES_UNLESS_RUN = 1, HAS_NOT_READ = 4 };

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

/* holdfast_begin tells of a take-over only in the words of its error. */
static void report_take_over(const hf__scope *scope)
{
    const char *ended = strstr(scope->session->reply.error.message, "take-over has ended");

    if (ended != NULL)
        hf__report_take_over(ended, scope->awaited);
}

static int open_scope(hf__scope *scope)
{
    hf__routine_begin(scope, "CALL holdfast_begin");
    hf__routine_add_opening(scope);
    hf__routine_add_number(scope, RAISES_UNLESS_RUN | HAS_NOT_READ);
    int status = hf__routine_send(scope, begin_and_run);
    if (status == HF_RETRY || status == HF_BUSY)
        report_take_over(scope);
    return status != HF_OK && scope->session->err.sys == KEY_HAS_MARK ? read_answer(scope) : status;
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
    scope->session->added_rows += (scope->stamps.count ? scope->stamps.count : 1) + scope->result.len / BYTES_PER_ROW;
    hf__routine_begin(scope, "CALL holdfast_end");
    hf__routine_add_result(scope);
    hf__routine_add_number(scope, 0); /* no witness, since no statement can come before the commit */
    int status = scope->sql.len < LARGE_STATEMENT ? HF_OK : check_size(scope->session, scope->sql.len);
    return status == HF_OK ? hf__routine_send(scope, run_and_commit) : status;
}

/* No rollback resets the variable that lets this connection write to protected tables. */
static void roll_back(hf__session *session)
{
    hf__session_clean_up(session, hf_guard_statement("mysql", "clear"));
    hf__session_clean_up(session, "ROLLBACK" AND_NOTHING_ELSE);
}

/* Most small calls do not sweep, and the others make up for them. */
void hf__sweep_now_and_then(hf__session *idle, size_t rows)
{
    char sql[64];

    if ((size_t)hf__random_below(ROWS_PER_SWEEP) >= rows)
        return;
    snprintf(sql, sizeof sql, "CALL holdfast_sweep_for(%zu)", rows > ROWS_PER_SWEEP ? rows : ROWS_PER_SWEEP);
    if (!hf__session_try(idle, sql, NULL, 0))
        hf__session_try(idle, "ROLLBACK" AND_NOTHING_ELSE, NULL, 0); /* an interrupted procedure runs no handler */
}

static bool is_listed(const char *existing, const char brackets[2], const char *name)
{
    char entry[80];

    snprintf(entry, sizeof entry, "%c%s%c", brackets[0], name, brackets[1]);
    return strstr(existing, entry) != NULL;
}

static int run_step(hf__session *session, const char *step, const char *name, const char *definition)
{
    hf__buffer  sql = {0};
    const char *word = strstr(step, "NAME") != NULL ? "NAME" : "DEFINITION", *at = strstr(step, word);

    if (at == NULL)
        return hf__session_run_install(session, step);
    hf__buffer_print(&sql, "%.*s%s%s", (int)(at - step), step, word[0] == 'N' ? name : definition, at + strlen(word));
    int status = sql.failed ? hf__session_out_of_memory(session) : hf__session_run_install(session, sql.bytes);
    hf__buffer_finish(&sql);
    return status;
}

static int replace(hf__session *session, const char *name, const char *definition)
{
    int    status = HF_OK;
    size_t i;

    for (i = 0; hf_guard_replacement(i + 1) != NULL; i++)
        if (status == HF_OK)
            status = run_step(session, hf_guard_replacement(i), name, definition);
    hf__session_clean_up(session, hf_guard_replacement(i));
    return status;
}

static int run_if_needed(hf__session *session, const char *statement, const char *existing)
{
    const char *condition = strstr(statement, "IF NOT EXISTS holdfast_");
    char        name[65];

    if (condition == NULL || sscanf(condition, "IF NOT EXISTS %64[a-z0-9_]", name) != 1)
        return hf__session_run_install(session, statement);
    if (is_listed(existing, "()", name))
        return replace(session, name, strstr(condition, name));
    return is_listed(existing, "<>", name) ? HF_OK : hf__session_run_install(session, statement);
}

static int check_version(hf__session *session)
{
    int status = hf__session_run(session, hf_guard_statement("mysql", "too_old"));

    if (status == HF_OK && strstr(hf__tx_reply_first(&session->reply), "MySQL") != NULL)
        return hf__fail(&session->err, HF_EUNSUPPORTED, "%s", hf__tx_reply_first(&session->reply));
    return status;
}

static int run_schema(hf__session *session)
{
    const char *sql;
    int         status = hf__session_run(session, hf_guard_statement("mysql", "existing"));
    hf_reply    existing = session->reply;

    session->reply = (hf_reply){0}; /* or the next statement would free the list */
    for (size_t i = 0; status == HF_OK && (sql = hf_guard_schema("mysql", i)) != NULL; i++)
        status = run_if_needed(session, sql, hf__tx_reply_first(&existing));
    hf__tx_reply_clear(&existing);
    return status;
}

static int install(hf__session *session)
{
    int status = check_version(session);

    if (status == HF_OK)
        status = run_schema(session);
    if (session->adapter.in_transaction(session->connection)) /* without autocommit, the checks have begun one */
        hf__session_clean_up(session, "ROLLBACK" AND_NOTHING_ELSE);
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

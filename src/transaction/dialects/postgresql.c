/* SPDX-License-Identifier: MIT */
/* The steps of a transaction on PostgreSQL. */
#include "transaction/dialects/lock.h"
#include "transaction/dialects/scope.h"

static bool try_both(hf__session *session, const char *first, const char *second)
{
    hf__tx_reply_clear(&session->reply);
    session->adapter.execute_both(session->connection, first, second, &session->reply);
    return !session->reply.failed;
}

static int begin_and_run(hf__session *session, const char *sql)
{
    if (session->adapter.execute_both != NULL)
        return try_both(session, "BEGIN", sql) ? HF_OK : hf__sql_error_of_own(&session->reply.error, &session->err);
    int status = hf__session_run(session, "BEGIN");
    return status == HF_OK ? hf__session_run(session, sql) : status;
}

static int run_and_commit(hf__session *session, const char *sql)
{
    if (session->adapter.execute_both != NULL)
        return try_both(session, sql, "COMMIT") ? HF_OK : hf__sql_error_of_commit(&session->reply.error, &session->err);
    int status = hf__session_run(session, sql);
    return status == HF_OK ? hf__session_run_commit(session, "COMMIT") : status;
}

static int open_scope(hf__scope *scope)
{
    hf__routine_begin(scope, "SELECT holdfast_open");
    hf__routine_add_opening(scope);
    int status = hf__routine_send(scope, begin_and_run);
    return status == HF_OK ? hf__scope_take_answer(scope) : status;
}

/* The server would answer the COMMIT of a failed transaction with a silent rollback. But the close fails in such a
 * transaction, and no statement can come between the two. */
static int commit(hf__scope *scope)
{
    hf__routine_begin(scope, "SELECT holdfast_close");
    hf__routine_add_key(scope);
    hf__routine_add_result(scope);
    return hf__routine_send(scope, run_and_commit);
}

const hf__scope_dialect hf__scope_postgresql = {
    .name = "postgresql",
    .open = open_scope,
    .commit = commit,
    .roll_back = hf__session_roll_back,
    .lock = hf__lock_in_postgresql,
    .install = hf__session_run_schema,
    .prune = "CALL holdfast_prune()",
    .take_over = "SELECT holdfast_take_over",
};

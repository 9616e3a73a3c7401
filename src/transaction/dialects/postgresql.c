/* SPDX-License-Identifier: MIT */
/* The steps of a transaction on PostgreSQL. */
#include "transaction/dialects/scope.h"

static int begin_and_run(hf__session *session, const char *sql)
{
    return hf__session_run_both(session, "BEGIN", sql, hf__session_run);
}

static int run_and_commit(hf__session *session, const char *sql)
{
    return hf__session_run_both(session, sql, "COMMIT", hf__session_run_commit);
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
    .install = hf__session_run_schema,
    .prune = "CALL holdfast_prune()",
};

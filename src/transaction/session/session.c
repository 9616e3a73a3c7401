/* SPDX-License-Identifier: MIT */
#include "transaction/session/session.h"

#include <stdio.h>
#include <string.h>

#include <holdfast/guard.h>

#include "base/error.h"
#include "base/options.h"
#include "base/time/clock.h"

#define SHORTEST_SILENCE_US (1000 * HF_US_PER_MS)

int hf__session_attach(hf__session *session, hf_db db)
{
    hf_db_adapter *adapter = &session->adapter;

    *session = (hf__session){.connection = db.connection, .exposed_us = HF_NEVER_US};
    if (hf__options_copy(adapter, sizeof *adapter, db.adapter, "the fields of the adapter", &session->err) != HF_OK)
        return HF_EINVALID;
    if (db.connection == NULL || adapter->dialect == NULL || adapter->execute == NULL ||
        adapter->in_transaction == NULL)
        return hf__fail(&session->err, HF_EINVALID, "`db` needs a connection and an adapter, as from hf_libpq(conn)");
    return HF_OK;
}

int hf__session_init(hf__session *session, hf_db db)
{
    return hf__session_attach(session, db) == HF_OK ? hf__session_require_idle(session) : HF_EINVALID;
}

int hf__session_require_idle(hf__session *session)
{
    return session->adapter.in_transaction(session->connection) ? hf__session_refuse_occupied(session) : HF_OK;
}

int hf__session_refuse_occupied(hf__session *session)
{
    return hf__fail(&session->err, HF_ETRANSACTION,
                    "the connection is inside a transaction; commit or roll back before this call, and give each "
                    "thread its own connection");
}

int hf__session_end(hf__session *session, int status, hf_error *err)
{
    hf__tx_reply_clear(&session->reply);
    if (status != HF_OK && err != NULL)
        *err = session->err;
    return status;
}

bool hf__session_try(hf__session *session, const char *sql, const hf_param params[], size_t count)
{
    hf__tx_reply_clear(&session->reply);
    session->adapter.execute(session->connection, sql, params, count, &session->reply);
    return !session->reply.failed;
}

int hf__session_run_with(hf__session *session, const char *sql, const hf_param params[], size_t count)
{
    if (hf__session_try(session, sql, params, count))
        return HF_OK;
    return hf__sql_error_of_own(&session->reply.error, &session->err);
}

int hf__session_run(hf__session *session, const char *sql)
{
    return hf__session_run_with(session, sql, NULL, 0);
}

int hf__session_run_commit(hf__session *session, const char *sql)
{
    if (hf__session_try(session, sql, NULL, 0))
        return HF_OK;
    return hf__sql_error_of_commit(&session->reply.error, &session->err);
}

int hf__session_run_both(hf__session *session, const char *first, const char *second, hf__send_fn *send_last)
{
    hf__buffer script = {0};
    int        status;

    if (session->adapter.takes_scripts == NULL || !session->adapter.takes_scripts(session->connection)) {
        status = hf__session_run(session, first);
        return status == HF_OK ? send_last(session, second) : status;
    }
    if (!hf__buffer_print(&script, "%s; %s", first, second))
        return hf__session_out_of_memory(session);
    status = send_last(session, script.bytes);
    hf__buffer_finish(&script);
    return status;
}

void hf__session_expose(hf__session *session)
{
    if (session->exposed_us == HF_NEVER_US)
        session->exposed_us = hf__now_us();
}

/* libpq has no SQLSTATE for a loss that it notices by itself. */
static bool is_lost(hf__session *session, const hf__sql_error *error)
{
    return hf__sql_error_is_lost_connection(error) ||
           (error->sqlstate[0] == '\0' && !session->adapter.in_transaction(session->connection));
}

void hf__session_note_take_over(hf__session *session, const hf__sql_error *error, hf_error *err)
{
    size_t len = strlen(err->text);

    if (!is_lost(session, error))
        return;
    if (hf__now_us() - session->exposed_us >= SHORTEST_SILENCE_US)
        snprintf(err->text + len, sizeof err->text - len,
                 "; take-over may have ended this transaction because it was silent: see docs/operation/take-over.md");
    if (err->status == HF_EDATABASE)
        hf__error_set_temporary(err);
}

int hf__session_run_install(hf__session *session, const char *sql)
{
    if (hf__session_try(session, sql, NULL, 0))
        return HF_OK;
    return hf__sql_error_of_install(&session->reply.error, &session->err);
}

int hf__session_run_schema(hf__session *session)
{
    const char *sql;
    int         status = HF_OK;

    for (size_t i = 0; status == HF_OK && (sql = hf_guard_schema(session->adapter.dialect, i)) != NULL; i++)
        status = hf__session_run_install(session, sql);
    return status;
}

void hf__session_roll_back(hf__session *session)
{
    if (session->adapter.in_transaction(session->connection))
        hf__session_clean_up(session, "ROLLBACK");
}

bool hf__session_clean_up(hf__session *session, const char *sql)
{
    if (hf__session_try(session, sql, NULL, 0))
        return true;
    if (session->adapter.disconnect != NULL)
        session->adapter.disconnect(session->connection);
    return false;
}

int hf__session_out_of_memory(hf__session *session)
{
    return hf__fail(&session->err, HF_EEXHAUSTED, "out of memory for the transaction");
}

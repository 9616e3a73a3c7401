/* SPDX-License-Identifier: MIT */
#ifndef HOLDFAST_LIBPQ_H
#define HOLDFAST_LIBPQ_H

/* hf_libpq(conn) wraps a connection to PostgreSQL for <holdfast/transaction.h>. Header only; needs libpq. */

#include <holdfast/adapter.h>

#include <inttypes.h>
#include <libpq-fe.h>
#include <stdio.h>
#include <stdlib.h>
#ifndef _WIN32
#include <sys/socket.h>
#endif

#ifdef __cplusplus
extern "C" {
#endif

static inline void hf__libpq_report_rows(PGresult *result, hf_reply *reply)
{
    for (int row = 0; row < PQntuples(result); row++)
        for (int column = 0; column < PQnfields(result); column++)
            hf_reply_value(reply, (size_t)column,
                           PQgetisnull(result, row, column) ? NULL : PQgetvalue(result, row, column),
                           (size_t)PQgetlength(result, row, column));
    hf_reply_changed(reply, strtoul(PQcmdTuples(result), NULL, 10));
}

/* Frees the result. */
static inline void hf__libpq_report(PGconn *conn, PGresult *result, hf_reply *reply)
{
    ExecStatusType status = PQresultStatus(result);
    const char    *message = PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY);

    if (status == PGRES_COMMAND_OK || status == PGRES_TUPLES_OK)
        hf__libpq_report_rows(result, reply);
    else if (message != NULL)
        hf_reply_error(reply, PQresultErrorField(result, PG_DIAG_SQLSTATE), 0, message);
    else
        hf_reply_error(reply, NULL, 0, status == PGRES_FATAL_ERROR ? PQerrorMessage(conn) : PQresStatus(status));
    PQclear(result);
}

enum { HF__LIBPQ_DIGITS = 24, HF__LIBPQ_BYTEA = 17, HF__LIBPQ_LAST_READS = 10000 };

/* `memory` is zeroed, and has room for the five arrays. The server infers the type of each parameter but a blob. */
static inline PGresult *hf__libpq_send(PGconn *conn, const char *sql, const hf_param params[], size_t count,
                                       void *memory)
{
    const char **values = (const char **)memory;
    Oid         *types = (Oid *)(values + count);
    int         *lengths = (int *)(types + count), *is_binary = lengths + count;
    char        *digits = (char *)(is_binary + count);

    for (size_t i = 0; i < count; i++, digits += HF__LIBPQ_DIGITS) {
        values[i] = (const char *)params[i].bytes;
        if (params[i].type == HF_PARAM_INT) {
            snprintf(digits, HF__LIBPQ_DIGITS, "%" PRId64, params[i].number);
            values[i] = digits;
        } else if (params[i].type == HF_PARAM_BLOB) {
            types[i] = HF__LIBPQ_BYTEA;
            lengths[i] = (int)params[i].number;
            is_binary[i] = 1;
        }
    }
    return PQexecParams(conn, sql, (int)count, types, values, lengths, is_binary, 0);
}

static inline void hf__libpq_execute(void *connection, const char *sql, const hf_param params[], size_t count,
                                     hf_reply *reply)
{
    PGconn *conn = (PGconn *)connection;
    void   *memory = NULL;

    if (count == 0)
        hf__libpq_report(conn, PQexec(conn, sql), reply);
    else if ((memory = calloc(count, sizeof(char *) + sizeof(Oid) + 2 * sizeof(int) + HF__LIBPQ_DIGITS)) != NULL)
        hf__libpq_report(conn, hf__libpq_send(conn, sql, params, count, memory), reply);
    else
        hf_reply_error(reply, HF_SQLSTATE_NO_MEMORY, 0, "out of memory for the parameters");
    free(memory);
}

static inline bool hf__libpq_in_transaction(void *connection)
{
    PGTransactionStatusType status = PQtransactionStatus((PGconn *)connection);

    return status != PQTRANS_IDLE && status != PQTRANS_UNKNOWN;
}

static inline bool hf__libpq_is_ready(void *connection)
{
#ifdef LIBPQ_HAS_PIPELINING
    if (PQpipelineStatus((PGconn *)connection) != PQ_PIPELINE_OFF)
        return false;
#endif
    return PQtransactionStatus((PGconn *)connection) != PQTRANS_ACTIVE;
}

/* PQstatus() is CONNECTION_BAD afterwards. On Windows, shutdown() would make the program need a further library. */
static inline void hf__libpq_disconnect(void *connection)
{
#ifndef _WIN32
    PGconn *conn = (PGconn *)connection;

    shutdown(PQsocket(conn), SHUT_RDWR);
    for (int reads = 0; reads < HF__LIBPQ_LAST_READS && PQconsumeInput(conn); reads++)
        continue;
#else
    (void)connection;
#endif
}

#ifdef LIBPQ_HAS_PIPELINING
/*
 * Reads up to the sync, and returns the first error, or else the second result. One NULL follows each statement. If the
 * session ends, the server and a pooler may each add an error, and no sync comes.
 */
static inline PGresult *hf__libpq_read_pipeline(PGconn *conn)
{
    PGresult *kept = NULL;

    for (int nulls = 0, results = 0; nulls < 2 && PQstatus(conn) == CONNECTION_OK;) {
        PGresult *result = PQgetResult(conn);
        bool      is_sync = PQresultStatus(result) == PGRES_PIPELINE_SYNC;

        nulls = result == NULL ? nulls + 1 : 0;
        if (kept == NULL && result != NULL && (++results == 2 || PQresultStatus(result) == PGRES_FATAL_ERROR))
            kept = result;
        else
            PQclear(result);
        if (is_sync)
            break;
    }
    return kept;
}

static inline void hf__libpq_run_pipeline(PGconn *conn, const char *first, const char *second, hf_reply *reply)
{
    if (PQsendQueryParams(conn, first, 0, NULL, NULL, NULL, NULL, 0) &&
        PQsendQueryParams(conn, second, 0, NULL, NULL, NULL, NULL, 0) && PQpipelineSync(conn))
        hf__libpq_report(conn, hf__libpq_read_pipeline(conn), reply);
    else
        hf_reply_error(reply, NULL, 0, PQerrorMessage(conn));
    if (!PQexitPipelineMode(conn) && PQstatus(conn) == CONNECTION_OK)
        hf__libpq_disconnect(conn);
}

/* PQexec() first discards the results that the work has left unread. */
static inline void hf__libpq_run_in_turn(PGconn *conn, const char *first, const char *second, hf_reply *reply)
{
    PGresult *result = PQexec(conn, first);

    if (PQresultStatus(result) == PGRES_COMMAND_OK || PQresultStatus(result) == PGRES_TUPLES_OK) {
        PQclear(result);
        result = PQexec(conn, second);
    }
    hf__libpq_report(conn, result, reply);
}

static inline void hf__libpq_execute_both(void *connection, const char *first, const char *second, hf_reply *reply)
{
    PGconn *conn = (PGconn *)connection;

    if (PQpipelineStatus(conn) != PQ_PIPELINE_OFF && PQstatus(conn) == CONNECTION_OK)
        hf_reply_error(reply, "25001", 0, "the connection is in pipeline mode; leave that first");
    else if (PQstatus(conn) == CONNECTION_OK && PQenterPipelineMode(conn))
        hf__libpq_run_pipeline(conn, first, second, reply);
    else
        hf__libpq_run_in_turn(conn, first, second, reply);
}
#else
#define hf__libpq_execute_both NULL /* before libpq 14 */
#endif

/*
 * The connection must not be in pipeline mode. If hf_transact() cannot roll back, as when the work has left pipeline
 * mode on, it cuts the connection, except on Windows. PQstatus() then says CONNECTION_BAD, and PQreset() connects
 * again. The call takes no more round trips than a plain transaction, or two more before libpq 14.
 */
static inline hf_db hf_libpq(PGconn *conn)
{
    static const hf_db_adapter adapter = {
        sizeof adapter, "postgresql",         hf__libpq_execute,      hf__libpq_in_transaction, NULL,
        NULL,           hf__libpq_disconnect, hf__libpq_execute_both, hf__libpq_is_ready};
    hf_db db = {&adapter, conn};

    return db;
}

#ifdef __cplusplus
}
#endif

#endif

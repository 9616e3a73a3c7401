/* SPDX-License-Identifier: MIT */
#ifndef HOLDFAST_LIBPQ_H
#define HOLDFAST_LIBPQ_H

/* hf_libpq(conn) wraps a connection to PostgreSQL for <holdfast/transaction.h>. Header only; needs libpq. */

#include <holdfast/adapter.h>

#include <inttypes.h>
#include <libpq-fe.h>
#include <stdio.h>
#include <stdlib.h>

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

enum { HF__LIBPQ_DIGITS = 24, HF__LIBPQ_BYTEA = 17 };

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

#ifdef LIBPQ_HAS_PIPELINING
/* In a pipeline, NULL follows the result of each statement. */
static inline PGresult *hf__libpq_next_result(PGconn *conn)
{
    PGresult *result = PQgetResult(conn);

    PQclear(PQgetResult(conn));
    return result;
}

static inline void hf__libpq_report_both(PGconn *conn, hf_reply *reply)
{
    PGresult *first = hf__libpq_next_result(conn), *second = hf__libpq_next_result(conn);
    bool      has_first_failed = PQresultStatus(first) == PGRES_FATAL_ERROR;

    PQclear(PQgetResult(conn)); /* that of the sync */
    PQclear(has_first_failed ? second : first);
    hf__libpq_report(conn, has_first_failed ? first : second, reply);
}

static inline void hf__libpq_execute_both(void *connection, const char *first, const char *second, hf_reply *reply)
{
    PGconn *conn = (PGconn *)connection;

    if (PQpipelineStatus(conn) != PQ_PIPELINE_OFF) {
        hf_reply_error(reply, NULL, 0, "the connection is in pipeline mode; leave that before this call");
        return;
    }
    if (PQenterPipelineMode(conn) && PQsendQueryParams(conn, first, 0, NULL, NULL, NULL, NULL, 0) &&
        PQsendQueryParams(conn, second, 0, NULL, NULL, NULL, NULL, 0) && PQpipelineSync(conn))
        hf__libpq_report_both(conn, reply);
    else
        hf_reply_error(reply, NULL, 0, PQerrorMessage(conn));
    PQexitPipelineMode(conn);
}
#else
#define hf__libpq_execute_both NULL /* before libpq 14 */
#endif

/* The connection must not be in pipeline mode. */
static inline hf_db hf_libpq(PGconn *conn)
{
    static const hf_db_adapter adapter = {
        sizeof adapter, "postgresql", hf__libpq_execute,     hf__libpq_in_transaction, NULL,
        NULL,           NULL,         hf__libpq_execute_both};
    hf_db db = {&adapter, conn};

    return db;
}

#ifdef __cplusplus
}
#endif

#endif

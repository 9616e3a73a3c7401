/* SPDX-License-Identifier: MIT */
#ifndef HOLDFAST_MYSQL_H
#define HOLDFAST_MYSQL_H

/*
 * hf_mysql(mysql) wraps a connection to MySQL or MariaDB for <holdfast/transaction.h>. Header only; needs libmariadb or
 * libmysqlclient.
 */

#include <holdfast/adapter.h>

#include <mysql.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#if !defined(MARIADB_PACKAGE_VERSION) && !defined(_WIN32)
#include <sys/socket.h>
#endif

#ifdef __cplusplus
extern "C" {
#endif

/* ------------------------------------------------------------------ without parameters ------------------------ */

static inline bool hf__mysql_report_result(MYSQL *mysql, hf_reply *reply)
{
    MYSQL_RES *result;
    MYSQL_ROW  row;

    if (mysql_field_count(mysql) == 0) {
        hf_reply_changed(reply, (size_t)mysql_affected_rows(mysql));
        return true;
    }
    if ((result = mysql_store_result(mysql)) == NULL)
        return false;
    while ((row = mysql_fetch_row(result)) != NULL)
        for (size_t column = 0; column < mysql_num_fields(result); column++)
            hf_reply_value(reply, column, row[column], mysql_fetch_lengths(result)[column]);
    mysql_free_result(result);
    return true;
}

/* A script or a procedure has several results, and any of them may be the error. */
static inline void hf__mysql_query(MYSQL *mysql, const char *sql, hf_reply *reply)
{
    bool ok = mysql_query(mysql, sql) == 0 && hf__mysql_report_result(mysql, reply);

    while (ok && mysql_more_results(mysql))
        ok = mysql_next_result(mysql) == 0 && hf__mysql_report_result(mysql, reply);
    if (!ok)
        hf_reply_error(reply, mysql_sqlstate(mysql), (int)mysql_errno(mysql), mysql_error(mysql));
}

/* ------------------------------------------------------------------ with parameters --------------------------- */

static inline void *hf__mysql_allocate(size_t count, size_t size, hf_reply *reply)
{
    void *memory = calloc(count, size);

    if (memory == NULL)
        hf_reply_error(reply, HF_SQLSTATE_NO_MEMORY, 0, "out of memory for a statement");
    return memory;
}

static inline void hf__mysql_bind(MYSQL_BIND *bind, const hf_param *param)
{
    bind->buffer_type = MYSQL_TYPE_NULL;
    bind->buffer = (void *)param->bytes;
    if (param->type == HF_PARAM_INT) {
        bind->buffer_type = MYSQL_TYPE_LONGLONG;
        bind->buffer = (void *)&param->number;
    } else if (param->type == HF_PARAM_TEXT) {
        bind->buffer_type = MYSQL_TYPE_STRING;
        bind->buffer_length = (unsigned long)strlen((const char *)param->bytes);
    } else if (param->type == HF_PARAM_BLOB) {
        bind->buffer_type = MYSQL_TYPE_BLOB;
        bind->buffer_length = (unsigned long)param->number;
    }
}

static inline bool hf__mysql_send(MYSQL_STMT *statement, const hf_param params[], size_t count, hf_reply *reply)
{
    MYSQL_BIND *binds;
    bool        ok;

    if (mysql_stmt_param_count(statement) != count) {
        hf_reply_error(reply, HF_SQLSTATE_PARAMETERS, 0, "pass one parameter for each placeholder");
        return false;
    }
    if ((binds = (MYSQL_BIND *)hf__mysql_allocate(count, sizeof *binds, reply)) == NULL)
        return false;
    for (size_t i = 0; i < count; i++)
        hf__mysql_bind(&binds[i], &params[i]);
    ok = !mysql_stmt_bind_param(statement, binds) && mysql_stmt_execute(statement) == 0;
    free(binds);
    return ok;
}

/* A value that was too long for its buffer is fetched again. */
static inline bool hf__mysql_report_value(MYSQL_STMT *statement, unsigned column, MYSQL_BIND bind, hf_reply *reply)
{
    void *larger = NULL;
    bool  ok = true;

    if (!*bind.is_null && *bind.length > bind.buffer_length) {
        bind.buffer_length = *bind.length;
        bind.buffer = larger = hf__mysql_allocate(bind.buffer_length, 1, reply);
        ok = larger != NULL && mysql_stmt_fetch_column(statement, &bind, column, 0) == 0;
    }
    if (ok)
        hf_reply_value(reply, column, *bind.is_null ? NULL : bind.buffer, *bind.length);
    free(larger);
    return ok;
}

static inline bool hf__mysql_fetch(MYSQL_STMT *statement, const MYSQL_BIND binds[], unsigned columns, hf_reply *reply)
{
    int code;

    while ((code = mysql_stmt_fetch(statement)) == 0 || code == MYSQL_DATA_TRUNCATED)
        for (unsigned column = 0; column < columns; column++)
            if (!hf__mysql_report_value(statement, column, binds[column], reply))
                return false;
    return code == MYSQL_NO_DATA;
}

static inline bool hf__mysql_report_rows(MYSQL_STMT *statement, hf_reply *reply)
{
    const unsigned long room = 512; /* the connectors would round a number to make it fit */
    unsigned            columns = mysql_stmt_field_count(statement);
    MYSQL_BIND         *binds;
    bool                ok;

    if (columns == 0) {
        hf_reply_changed(reply, (size_t)mysql_stmt_affected_rows(statement));
        return true;
    }
    if ((binds = (MYSQL_BIND *)hf__mysql_allocate(columns, sizeof *binds + room, reply)) == NULL)
        return false;
    for (unsigned i = 0; i < columns; i++) {
        binds[i].buffer_type = MYSQL_TYPE_STRING;
        binds[i].buffer = (char *)(binds + columns) + i * room;
        binds[i].buffer_length = room;
        binds[i].length = &binds[i].length_value;
        binds[i].is_null = &binds[i].is_null_value;
    }
    ok = !mysql_stmt_bind_result(statement, binds) && hf__mysql_fetch(statement, binds, columns, reply);
    free(binds);
    return ok;
}

static inline void hf__mysql_run(MYSQL *mysql, MYSQL_STMT *statement, const char *sql, const hf_param params[],
                                 size_t count, hf_reply *reply)
{
    bool ok = mysql_stmt_prepare(statement, sql, (unsigned long)strlen(sql)) == 0 &&
              hf__mysql_send(statement, params, count, reply) && hf__mysql_report_rows(statement, reply);

    while (ok && mysql_more_results(mysql))
        ok = mysql_stmt_next_result(statement) == 0 && hf__mysql_report_rows(statement, reply);
    if (!ok)
        hf_reply_error(reply, mysql_stmt_sqlstate(statement), (int)mysql_stmt_errno(statement),
                       mysql_stmt_error(statement));
}

/* ------------------------------------------------------------------ the adapter ------------------------------- */

static inline void hf__mysql_execute(void *connection, const char *sql, const hf_param params[], size_t count,
                                     hf_reply *reply)
{
    MYSQL      *mysql = (MYSQL *)connection;
    MYSQL_STMT *statement;

    if (count == 0) {
        hf__mysql_query(mysql, sql, reply);
    } else if ((statement = mysql_stmt_init(mysql)) != NULL) {
        hf__mysql_run(mysql, statement, sql, params, count, reply);
        mysql_stmt_close(statement);
    } else {
        hf_reply_error(reply, HF_SQLSTATE_NO_MEMORY, 0, "out of memory for a statement");
    }
}

static inline bool hf__mysql_in_transaction(void *connection)
{
    return (((MYSQL *)connection)->server_status & SERVER_STATUS_IN_TRANS) != 0;
}

static inline bool hf__mysql_takes_scripts(void *connection)
{
    return (((MYSQL *)connection)->client_flag & CLIENT_MULTI_STATEMENTS) != 0;
}

static inline void hf__mysql_disconnect(void *connection)
{
    MYSQL *mysql = (MYSQL *)connection;

#ifdef MARIADB_PACKAGE_VERSION
    mariadb_cancel(mysql);
#else
    if (mysql->net.vio != NULL)
        shutdown(mysql->net.fd, 2); /* SHUT_RDWR, or SD_BOTH on Windows */
#endif
    mysql->server_status &= ~(unsigned)SERVER_STATUS_IN_TRANS;
}

/*
 * A connection that was opened with CLIENT_MULTI_STATEMENTS saves two round trips in each transaction. If the work
 * leaves a result unread, no rollback can be sent, and the call cuts the connection. A statement with parameters is
 * prepared each time, which takes one more round trip.
 */
static inline hf_db hf_mysql(MYSQL *mysql)
{
    static const hf_db_adapter adapter = {sizeof adapter,
                                          "mysql",
                                          hf__mysql_execute,
                                          hf__mysql_in_transaction,
                                          hf__mysql_takes_scripts,
                                          NULL,
                                          hf__mysql_disconnect,
                                          NULL,
                                          NULL};
    hf_db                      db = {&adapter, mysql};

    return db;
}

#ifdef __cplusplus
}
#endif

#endif

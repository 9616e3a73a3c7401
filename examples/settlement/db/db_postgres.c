/* SPDX-License-Identifier: MIT */

/* The PostgreSQL driver. libpq parses the URL after Holdfast's own parameters have been removed. */
#include "db/db_driver.h"
#include "support/die.h"

#include <libpq-fe.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define SQL_MAX 1024

/* Copies the URL without the parameters that only Holdfast knows. The caller frees it. */
static char *url_for_libpq(const char *location)
{
    char *url = calloc(1, strlen(location) + 1);
    if (url == NULL)
        die("out of memory");
    size_t end = strcspn(location, "?");
    memcpy(url, location, end);
    char mark = '?';
    for (const char *at = location + end; *at != '\0';) {
        size_t len = strcspn(++at, "&");
        if (strncmp(at, "create=", 7) != 0 && strncmp(at, "news=", 5) != 0 && strncmp(at, "epoch=", 6) != 0) {
            strncat(url, &mark, 1);
            strncat(url, at, len);
            mark = '&';
        }
        at += len;
    }
    return url;
}

static int pg_matched(PGconn *db, PGresult *result)
{
    ExecStatusType status = PQresultStatus(result);
    if (status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK)
        return db_error(PQerrorMessage(db));
    return atoi(PQcmdTuples(result));
}

static void pg_quiet(void *arg, const char *message)
{
    (void)arg, (void)message;
}

static void *pg_open(const char *location)
{
    char   *url = url_for_libpq(location);
    PGconn *db = PQconnectdb(url);
    free(url);
    if (PQstatus(db) != CONNECTION_OK)
        die("the orders database: %s", PQerrorMessage(db));
    PQsetNoticeProcessor(db, pg_quiet, NULL);
    return db;
}

static void pg_close(void *handle)
{
    PQfinish(handle);
}

static void pg_execute(void *handle, const char *sql)
{
    PGresult *result = PQexec(handle, sql);
    pg_matched(handle, result);
    PQclear(result);
}

/* Each ? becomes $1, $2, ... */
static void sql_number(char out[SQL_MAX], const char *sql)
{
    size_t used = 0;
    int    number = 0;
    for (; *sql != '\0' && used + 4 < SQL_MAX; sql++) {
        if (*sql == '?')
            used += (size_t)sprintf(out + used, "$%d", ++number);
        else
            out[used++] = *sql;
    }
    out[used] = '\0';
    if (*sql != '\0')
        die("a statement is too long");
}

static int pg_run(void *handle, const char *sql, const struct db_value *values, int count, struct db_rows *rows)
{
    char        numbered[SQL_MAX], numbers[DB_VALUES_MAX][24];
    const char *texts[DB_VALUES_MAX];
    sql_number(numbered, sql);
    for (int i = 0; i < count; i++) {
        snprintf(numbers[i], sizeof numbers[i], "%lld", (long long)values[i].number);
        texts[i] = values[i].text != NULL ? values[i].text : numbers[i];
    }
    PGresult *result = PQexecParams(handle, numbered, count, NULL, texts, NULL, NULL, 0);
    int       matched = pg_matched(handle, result);
    for (int row = 0; row < PQntuples(result); row++) {
        db_cell *cells = db_rows_add(rows, PQnfields(result));
        for (int i = 0; i < PQnfields(result); i++)
            snprintf(cells[i], DB_CELL, "%s", PQgetvalue(result, row, i));
    }
    PQclear(result);
    return matched;
}

const struct db_driver db_postgres = {"postgres", "postgresql", "BEGIN", pg_open, pg_close, pg_execute, pg_run};

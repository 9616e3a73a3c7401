/* SPDX-License-Identifier: MIT */
/* See query.h. */
#include "stores/sql/sqlite/connection/query.h"

#include <stdio.h>

#include "base/error.h"

static int classify(int result)
{
    switch (result & 0xff) {
    case SQLITE_BUSY:
    case SQLITE_LOCKED:
    case SQLITE_PROTOCOL:
    case SQLITE_INTERRUPT:
        return HF_EUNREACHABLE;
    case SQLITE_FULL:
    case SQLITE_IOERR:
    case SQLITE_NOMEM:
        return HF_EEXHAUSTED;
    default:
        return HF_EREFUSED;
    }
}

/* The file is not writable, or not a lock database. */
static bool is_permanent(int result)
{
    switch (result & 0xff) {
    case SQLITE_READONLY:
    case SQLITE_CANTOPEN:
    case SQLITE_PERM:
    case SQLITE_AUTH:
    case SQLITE_CORRUPT:
    case SQLITE_NOTADB:
    case SQLITE_ERROR:
        return true;
    default:
        return false;
    }
}

static const char *advice(int result)
{
    switch (result & 0xff) {
    case SQLITE_BUSY:
    case SQLITE_LOCKED:
    case SQLITE_PROTOCOL:
        return "another process holds the file's write lock and did not release it in time; it may be stopped, or "
               "too many processes use the file";
    case SQLITE_FULL:
        return "free some space on its file system";
    case SQLITE_IOERR:
        return "its disk is full or broken, or its files were removed";
    case SQLITE_NOMEM:
        return "out of memory";
    case SQLITE_READONLY:
    case SQLITE_CANTOPEN:
    case SQLITE_PERM:
    case SQLITE_AUTH:
        return "the file, its -wal and -shm files and its folder must be writable for you";
    case SQLITE_CORRUPT:
    case SQLITE_NOTADB:
        return "the file is damaged or is not an SQLite database; stop all its users, then move it away";
    default:
        return sqlite3_libversion_number() < 3035000 ? "this program's SQLite is too old; Holdfast needs 3.35"
                                                     : "see https://sqlite.org/rescode.html";
    }
}

int hf__conn_fail(const hf__conn *conn, int result, hf_error *err)
{
    int status = classify(result);

    hf__fail(err, status, "the lock database %s: %s (SQLite %d); %s", conn->path->text, sqlite3_errstr(result), result,
             advice(result));
    if (err != NULL)
        err->sys = result;
    if (!is_permanent(result))
        hf__error_set_temporary(err);
    return status;
}

int hf__conn_exec(hf__conn *conn, const char *sql, hf_error *err)
{
    if (sqlite3_exec(conn->db, sql, NULL, NULL, NULL) == SQLITE_OK)
        return HF_OK;
    return hf__conn_fail(conn, sqlite3_extended_errcode(conn->db), err);
}

int hf__conn_query(hf__conn *conn, const char *sql, char *text, size_t size, hf_error *err)
{
    sqlite3_stmt *statement;
    int           result = sqlite3_prepare_v2(conn->db, sql, -1, &statement, NULL);

    text[0] = '\0';
    if (result == SQLITE_OK)
        result = sqlite3_step(statement);
    if (result == SQLITE_ROW && sqlite3_column_text(statement, 0) != NULL)
        snprintf(text, size, "%s", (const char *)sqlite3_column_text(statement, 0));
    if (result != SQLITE_ROW && result != SQLITE_DONE)
        result = sqlite3_extended_errcode(conn->db);
    sqlite3_finalize(statement);
    return result == SQLITE_ROW || result == SQLITE_DONE ? HF_OK : hf__conn_fail(conn, result, err);
}

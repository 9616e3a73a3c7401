/* SPDX-License-Identifier: MIT */
#ifndef HOLDFAST_ADAPTER_H
#define HOLDFAST_ADAPTER_H

/*
 * The interface between hf_transact() and a database driver. Only the author of an adapter needs it;
 * <holdfast/sqlite3.h> is a short example.
 *
 * The library never touches a connection itself. An adapter is compiled into the program, against the program's own
 * driver. So it works with any version of that driver, and with every build of the library.
 */

#include <holdfast/transaction.h>

#ifdef __cplusplus
extern "C" {
#endif

/* Collects the outcome of a statement. It counts as a success unless it gets an error. Opaque. */
typedef struct hf_reply hf_reply;

/* The functions block, and run on the caller's thread without any mutex. None may repeat a statement. */
typedef struct hf_db_adapter {
    uint32_t    size;    /* sizeof(hf_db_adapter) */
    const char *dialect; /* "postgresql", "mysql" or "sqlite" */

    /* Runs SQL, and reports to `reply`. The library's own statements have parameters only on SQLite. On PostgreSQL, it
     * sends exactly "BEGIN", "COMMIT" and "ROLLBACK". */
    void (*execute)(void *connection, const char *sql, const hf_param params[], size_t count, hf_reply *reply);

    /* Whether a transaction is open, even a failed one. Sends no request. */
    bool (*in_transaction)(void *connection);

    /* Whether execute() takes "A; B" without parameters, and skips B if A fails. On MySQL, BEGIN and COMMIT then
     * share their round trips with another statement. NULL: it does not. */
    bool (*takes_scripts)(void *connection);

    /* The library does not call this. Leave it NULL. */
    void (*identify)(void *connection, char *name, size_t size);

    /* Cuts a connection that has refused to roll back, so that nobody can commit its transaction. May be NULL. */
    void (*disconnect)(void *connection);

    /* Runs two statements without parameters in one round trip, and reports the outcome of the second. If the first
     * fails, it skips the second, and reports that error. On PostgreSQL, BEGIN and COMMIT go through this, unless it is
     * NULL. Each statement must be a message of its own: Pgpool-II would judge "BEGIN; SELECT ..." by its first word,
     * and send the work's reads to a standby. */
    void (*execute_both)(void *connection, const char *first, const char *second, hf_reply *reply);

    /* Whether execute() can run now without discarding a result that the program has yet to read. On PostgreSQL,
     * hf_lock_in() fails otherwise, because it cannot prove its lock after the work. NULL: it always can. */
    bool (*is_ready)(void *connection);
} hf_db_adapter;

/* Adds a copy of the next value, as text. Column 0 begins a row, and NULL stands for SQL's NULL. */
HF_API void hf_reply_value(hf_reply *reply, size_t column, const void *text, size_t len);

/* Reports how many rows the statement has changed. */
HF_API void hf_reply_changed(hf_reply *reply, size_t rows);

/* Reports an error, with the arguments of hf_tx_fail(). Only the first error counts. */
HF_API void hf_reply_error(hf_reply *reply, const char *sqlstate, int number, const char *message);

/* The standard's codes for errors that an adapter finds itself. */
#define HF_SQLSTATE_NO_MEMORY "HY001"
#define HF_SQLSTATE_PARAMETERS "07001"

#ifdef __cplusplus
}
#endif

#endif

/* SPDX-License-Identifier: MIT */
/*
 * One SQLite connection, as transaction.h needs it: prepared statements, transactions, a deadline on every wait, and
 * the translation of errors. The store's mutex lets one thread at a time use it.
 */
#ifndef HF_STORES_SQLITE_CONN_H
#define HF_STORES_SQLITE_CONN_H

#include <sqlite3.h>

#include "stores/sqlite/connection/meta.h"
#include "stores/sqlite/files/path.h"
#include "stores/sqlite/files/wal_files.h"
#include "stores/sqlite/files/write_queue.h"
#include "stores/sqlite/locks/transaction.h"

enum hf__conn_control {
    HF__CONN_BEGIN_WRITE,
    HF__CONN_BEGIN_READ,
    HF__CONN_COMMIT,
    HF__CONN_ROLLBACK,
    HF__CONN_CONTROLS
};

typedef struct hf__conn {
    sqlite3               *db;
    sqlite3_stmt          *control[HF__CONN_CONTROLS];
    sqlite3_stmt          *statements[HF__SQL_STATEMENTS];
    const hf__sqlite_path *path;
    hf__meta               meta;
    int64_t                deadline_us; /* of the current transaction */
    bool                   writes;      /* the current transaction writes */
    hf__write_queue        write_queue;
    hf__wal_file           wal_files[2]; /* the log and its index */
} hf__conn;

extern const hf__txn_conn_ops hf__conn_ops;

/* Opens the database, in WAL mode, makes the tables, and voids the claims of an earlier boot. On failure nothing is
 * left open. */
int  hf__conn_open(hf__conn *conn, const hf__sqlite_path *path, int64_t deadline_us, hf_error *err);
void hf__conn_close(hf__conn *conn);

/* Runs statements that return no rows. */
int hf__conn_exec(hf__conn *conn, const char *sql, hf_error *err);

/* Runs `sql` and returns the first column of the first row as text, or "" if there is no row. */
int hf__conn_query(hf__conn *conn, const char *sql, char *text, size_t size, hf_error *err);

/* Translates an SQLite result code into a status and a message. */
int hf__conn_fail(const hf__conn *conn, int result, hf_error *err);

#endif

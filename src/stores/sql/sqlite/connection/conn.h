/* SPDX-License-Identifier: MIT */
/*
 * One SQLite connection, as transaction.h needs it: prepared statements, transactions, and a deadline on every wait.
 * The store's mutex lets one thread at a time use it.
 */
#ifndef HF_STORES_SQLITE_CONN_H
#define HF_STORES_SQLITE_CONN_H

#include "stores/sql/sqlite/connection/state.h"

extern const hf__txn_conn_ops hf__conn_ops;

/* Opens the database, in WAL mode, makes the tables, and voids the claims of an earlier boot. On failure nothing is
 * left open. */
[[nodiscard]] int hf__conn_open(hf__conn *conn, const hf__sqlite_path *path, int64_t deadline_us, hf_error *err);
void              hf__conn_close(hf__conn *conn);

#endif

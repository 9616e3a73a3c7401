/* SPDX-License-Identifier: MIT */
/* Runs SQL text on a connection, and translates its errors. */
#ifndef HF_STORES_SQLITE_QUERY_H
#define HF_STORES_SQLITE_QUERY_H

#include "stores/sql/sqlite/connection/state.h"

/* Runs statements that return no rows. */
[[nodiscard]] int hf__conn_exec(hf__conn *conn, const char *sql, hf_error *err);

/* Runs `sql` and returns the first column of the first row as text, or "" if there is no row. */
[[nodiscard]] int hf__conn_query(hf__conn *conn, const char *sql, char *text, size_t size, hf_error *err);

/* Translates an SQLite result code into a status and a message. */
[[nodiscard]] int hf__conn_fail(const hf__conn *conn, int result, hf_error *err);

#endif

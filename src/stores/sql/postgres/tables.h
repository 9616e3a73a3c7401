/* SPDX-License-Identifier: MIT */
/*
 * Finds the schema that has the store's tables, or creates them. A database has one set of locks for all URLs that name
 * no schema, whatever each role's search_path is. A URL that names a schema makes a separate set, and a comment on
 * that set's holdfast_lock tells the other URLs to pass it over.
 */
#ifndef HF_STORES_POSTGRES_TABLES_H
#define HF_STORES_POSTGRES_TABLES_H

#include "stores/sql/server/client/state.h"

/* Implements find_tables() of hf__db. All connections of the store then use only the schema that it has found. */
[[nodiscard]] int hf__pg_find_tables(hf__db *db, hf__db_conn *conn, int64_t deadline_us, hf_error *err);

#endif

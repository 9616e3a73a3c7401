/* SPDX-License-Identifier: MIT */
/* The SQL of SQLite: the statements of transaction.h, and the tables. */
#ifndef HF_STORES_SQLITE_DIALECT_H
#define HF_STORES_SQLITE_DIALECT_H

#include "stores/sql/sqlite/locks/transaction.h"

#define HF__SQLITE_SCHEMA_VERSION 1
#define HF__SQLITE_DETACHED "x'" HF__SQL_DETACHED_HEX "'"

extern const char *const hf__sqlite_schema;
extern const char *const hf__sqlite_statements[HF__SQL_STATEMENTS];

#endif

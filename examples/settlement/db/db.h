/* SPDX-License-Identifier: MIT */
#ifndef SETTLEMENT_DB_H
#define SETTLEMENT_DB_H

/*
 * A minimal interface to SQLite, MySQL or MariaDB, and PostgreSQL, used by the orders and the ledger. Any error ends
 * the program, because failures of these tables are not the subject of the example.
 */
#include <stdbool.h>
#include <stdint.h>

struct db;

/* A location is the path of an SQLite file or the URL of a database server. */
bool       db_is_server(const char *location);
struct db *db_open(const char *location);
void       db_close(struct db *db);

/* Runs the statements of a list that ends with NULL. */
void db_script(struct db *db, const char *const statements[]);

/* On SQLite a transaction takes the write lock at once, so the rows that it reads cannot change. */
void db_begin(struct db *db);
void db_commit(struct db *db);

/* Begins a transaction with a guard, or without one if `stamp` is NULL. If a later holder has used this database, it
 * returns false and leaves no transaction open. */
bool db_begin_guarded(struct db *db, const char *stamp);
void db_create_guards(struct db *db);

/* Runs a statement. `types` has one letter for each ? placeholder: s for text, i for int64_t. Returns the number of
 * rows selected or matched. Selected rows stay available until the next statement. */
int         db_run(struct db *db, const char *sql, const char *types, ...);
const char *db_text(const struct db *db, int row, int column);
int64_t     db_int(const struct db *db, int row, int column);

/* Returns the first column of the first row as a number, or 0 if there is no row. */
int64_t db_number(struct db *db, const char *sql, const char *types, ...);

#endif

/* SPDX-License-Identifier: MIT */
#ifndef SETTLEMENT_DB_DRIVER_H
#define SETTLEMENT_DB_DRIVER_H

/* The interface between db.c and a database driver. */
#include "db/db.h"

#include <stddef.h>

#define DB_VALUES_MAX 8
#define DB_COLUMNS_MAX 4
#define DB_CELL 32 /* enough for a number or an order id */

typedef char db_cell[DB_CELL];

struct db_value {
    const char *text; /* NULL: use `number` */
    int64_t     number;
};

struct db_rows {
    db_cell *cells;
    int      columns, count, capacity;
};

struct db_driver {
    const char *scheme; /* URL prefix such as "mysql:"; "" for files */
    const char *dialect, *begin;
    void *(*open)(const char *location);
    void (*close)(void *handle);
    void (*execute)(void *handle, const char *sql);
    /* A write returns the number of matched rows. A query appends its result to `rows`. */
    int (*run)(void *handle, const char *sql, const struct db_value *values, int count, struct db_rows *rows);
};

extern const struct db_driver db_sqlite, db_mysql, db_postgres;

/* Returns DB_STALE if the message is a guard's refusal of an earlier holder. Any other error ends the program. */
#define DB_STALE (-1)
int db_error(const char *message);

/* Appends an empty row and returns its cells. */
db_cell *db_rows_add(struct db_rows *rows, int columns);

#endif

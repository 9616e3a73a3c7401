/* SPDX-License-Identifier: MIT */
#ifndef SETTLEMENT_TABLE_H
#define SETTLEMENT_TABLE_H

/*
 * A CSV table in UTF-8 or UTF-16, with optional byte-order mark and quotes. Empty rows, spaces around cells and
 * trailing empty cells are dropped.
 */
#include <stdbool.h>
#include <stddef.h>

struct table_row {
    int    line; /* first line of the row, from 1 */
    size_t count;
    char **cells;
};

struct table {
    struct table_row *rows;
    size_t            count;
    int               open_quote; /* line of an unclosed quote, or 0 */
};

/* Ends the program if the file is not text. */
void table_read(struct table *table, const char *path, char separator);
void table_free(struct table *table);

#endif

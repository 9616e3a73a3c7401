/* SPDX-License-Identifier: MIT */
/* Prints tables as aligned text or as JSON. */
#ifndef CLI_TABLE_H
#define CLI_TABLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* TABLE_PROSE is for the last column, and is word-wrapped on a terminal. */
enum table_type { TABLE_TEXT, TABLE_NUMBER, TABLE_BOOLEAN, TABLE_PROSE };

struct table_column {
    const char     *name; /* heading, or key in JSON */
    enum table_type type;
};

struct table {
    struct libscols_table *scols;
    size_t                 columns, rows;
    bool                   failed; /* a row could not be allocated */
};

/* `name` is the key of the list in JSON. Returns false if out of memory; printing then fails too. */
bool table_begin(struct table *table, const char *name, const struct table_column *columns, size_t count, bool json);

/* Adds a row and takes ownership of the cells. NULL is an empty cell (null in JSON). */
void table_row(struct table *table, char **cells);

/* Prints to standard output. Returns false on failure. */
[[nodiscard]] bool table_print(struct table *table);

/* Like table_print(). Each JSON table in `extras` that has rows becomes a further list in the same object. The array
 * ends with NULL. */
[[nodiscard]] bool table_print_all(struct table *table, struct table *const extras[]);

/* Output in parts, for more rows than memory should hold. Zeroed, it has printed nothing. */
struct table_stream {
    const struct table *last;
    char               *tail; /* the JSON that would close the output now */
};

/* Prints the table's rows and removes them. In JSON they continue the list of the same table, or else begin another
 * list. In text, a column may become wider than in earlier parts. Returns false on failure. */
[[nodiscard]] bool table_stream_print(struct table_stream *stream, struct table *table);

/* Frees the stream. Output that is not `complete` stays invalid JSON. Returns false unless all of it was printed. */
[[nodiscard]] bool table_stream_end(struct table_stream *stream, bool complete);

void table_end(struct table *table);

/* Each returns an allocated cell, or NULL for an empty one. Text is escaped for JSON or for a terminal. */
char *cell_text(const char *bytes, size_t length, bool json);
char *cell_number(int64_t number);
char *cell_positive(int64_t number); /* empty for 0, which means unknown */
char *cell_time(int64_t since_ms);

#endif

/* SPDX-License-Identifier: MIT */
/*
 * Builds the SQL text of one round trip from a dialect's statements, with the arguments as literals. Bytes are
 * written in hex. So is text, unless it has only safe characters. A name or a note can therefore never be parsed as
 * SQL.
 *
 * MySQL waits for a silent client with rows locked in two cases, and then closes the connection. If a statement has
 * failed and the client has not rolled back, it waits for 2 seconds. If a reply is too long for the socket's buffer, it
 * waits for the client's server timeout and up to a second, but at most a minute. On PostgreSQL, a request of up to
 * 1,100 bytes arrives whole, because it travels in one packet.
 */
#ifndef HF_STORES_DATABASE_BATCH_H
#define HF_STORES_DATABASE_BATCH_H

#include "stores/sql/queue/row.h"

/* A schema begins by failing with this text and the names of these traces, if one exists without holdfast_lock. That
 * table is created first. New tables would let finished work run again. The text has no semicolon, at which a driver
 * may split a batch. */
#define HF__DB_TRACES "('holdfast_claim','holdfast_mark','holdfast_meta','holdfast_view')"
#define HF__DB_DROPPED                                                                                                 \
    HF__DB_OWN_ERROR "the tables of this store were dropped. Restore them, or to start afresh, also drop "

/* Begins a text with which our SQL fails on purpose. The server quotes it within a message about something else. */
#define HF__DB_OWN_ERROR "holdfast: "

/* If a server's message quotes such a text, this fills *err with that text alone, and returns true. */
bool hf__db_report_own_error(const char *url, const char *message, int status, hf_error *err);

/* The SQL of one kind of server. */
typedef struct hf__dialect {
    const char *const *statements;                 /* by enum hf__db_statement; ?1.. are the arguments */
    const char        *schema;                     /* creates the tables */
    bool               has_idle_column;            /* the fast path uses holdfast_lock.idle */
    bool               has_writable_cte;           /* HF__DB_MARK_DONE is a whole completion */
    const char        *view;                       /* creates the view for operators */
    const char        *rollback;                   /* follows a failed batch */
    const char        *bytes_before, *bytes_after; /* enclose a hex literal of bytes */
    const char        *text_before, *text_after;   /* enclose a hex literal of UTF-8 text */
    const char        *row_before, *row_after;     /* enclose the values of a row in a set */
    const char        *row_between;
} hf__dialect;

typedef struct hf__batch {
    const hf__dialect *dialect;
    bool               ascii; /* the server cannot store UTF-8 */
    char              *text;
    size_t             len, capacity;
    size_t             count;     /* number of statements */
    bool               failed;    /* out of memory: the text is incomplete */
    char               undo[256]; /* SQL that cleans up after a partial failure */
} hf__batch;

void hf__batch_init(hf__batch *batch, const hf__dialect *dialect, bool ascii);
void hf__batch_clear(hf__batch *batch);
void hf__batch_free(hf__batch *batch);

/* Adds one statement. */
void hf__batch_add(hf__batch *batch, int statement, const hf__sql_value *args, int count);

/* Adds a read that decides something (statements.h). At the start of a batch, it gets a transaction of its own. */
void hf__batch_add_read(hf__batch *batch, int statement, const hf__sql_value *args, int count);

/* Adds one statement on a set, whose text replaces ?0. `rows` holds only rows, or only the items of a list. */
void hf__batch_add_set(hf__batch *batch, int statement, const hf__batch *rows, const hf__sql_value *args, int count);
void hf__batch_add_row(hf__batch *rows, const hf__sql_value *values, size_t count);

/* Appends value `index` of a parenthesized list of `count` values to the last statement. */
void hf__batch_add_item(hf__batch *batch, hf__sql_value value, size_t index, size_t count);

/* Adds trusted SQL text, which may contain several statements. */
void hf__batch_add_text(hf__batch *batch, const char *sql);

#endif

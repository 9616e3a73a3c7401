/* SPDX-License-Identifier: MIT */
/*
 * The interface to a database's client library: connect, and run a batch of statements in one round trip. Every call
 * returns by its deadline. One thread at a time uses a connection.
 */
#ifndef HF_STORES_DATABASE_DRIVER_H
#define HF_STORES_DATABASE_DRIVER_H

#include "stores/sql/server/driver/batch.h"
#include "stores/sql/server/driver/patience.h"

/* The class of a failure, which decides how it is handled. */
typedef enum hf__error_class {
    HF__ERROR_NONE,
    HF__ERROR_RETRY,    /* deadlock, lock wait timeout or serialization failure: retry */
    HF__ERROR_LOST,     /* the connection is unusable; the batch may have run */
    HF__ERROR_UNMET,    /* a statement's condition was not met */
    HF__ERROR_NO_TABLE, /* a table is missing */
    HF__ERROR_DENIED,   /* a privilege is missing */
    HF__ERROR_REFUSED,  /* any other error from the server */
} hf__error_class;

/* The results of one batch. */
typedef struct hf__reply {
    hf__sql_row_fn *row; /* called for each row; its return value is ignored; may be NULL */
    void           *arg;
    void (*restart)(void *arg); /* discards the rows so far, before a retry; may be NULL */
    int64_t        *changed;    /* rows that each statement matched for writing; `capacity` entries */
    size_t          capacity;
    size_t          count;      /* number of results read */
    size_t          read_limit; /* the driver may return after this many results; 0: read all */
    size_t          required;   /* errors after this many statements are ignored; 0: none is */
    bool            no_retry;   /* HF__ERROR_RETRY is final */
    hf__error_class error_class;
    bool            in_doubt; /* resent after a lost connection: the first copy may have run */
} hf__reply;

#define HF__REPLY_BYTES_MAX (64u << 20) /* a longer reply closes the connection */
#define HF__COLUMNS_MAX 24
#define HF__READ_ONLY_SQL_SIZE 1100

typedef struct hf__driver {
    const char        *name; /* the product's name */
    size_t             size; /* of a connection's state, which starts zeroed */
    const hf__dialect *dialect;

    /* Connects, and sets the session up. On failure nothing is left open. */
    int (*connect)(void *conn, void *target, const hf__patience *patience, hf_error *err);

    /* Makes ended() and exchange() time out as soon as stop_fd is readable; 0: never. */
    void (*cancel_by)(void *conn, int stop_fd);

    /* Closes the connection at once, even if a reply is outstanding. */
    void (*close)(void *conn);

    /* Whether the server has closed an idle connection, or the unread rest of a reply did not arrive in time. */
    bool (*ended)(void *conn, int64_t deadline_us);

    /* Sends the batch and reads its results. The server must have the whole batch before it starts, and stops at an
     * error. After HF__ERROR_LOST the caller must close the connection. */
    int (*exchange)(void *conn, const char *text, size_t len, int64_t deadline_us, hf__reply *reply, hf_error *err);

    /* Writes a query whose result is 1 if the server of this open connection is read-only. */
    void (*read_only_query)(const void *conn, char sql[HF__READ_ONLY_SQL_SIZE]);
} hf__driver;

#endif

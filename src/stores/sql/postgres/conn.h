/* SPDX-License-Identifier: MIT */
/*
 * One connection to PostgreSQL, through libpq's non-blocking calls. Every wait has a deadline.
 * messages.h says in which form a batch is sent.
 */
#ifndef HF_STORES_POSTGRES_CONN_H
#define HF_STORES_POSTGRES_CONN_H

#include <libpq-fe.h>

#include "stores/sql/postgres/freeze.h"
#include "stores/sql/postgres/target.h"
#include "stores/sql/server/driver/driver.h"

typedef struct hf__pg_conn {
    PGconn              *pg;
    const hf__pg_target *target;
    int                  stop_fd; /* becomes readable to cancel a wait; 0: none */
    unsigned char       *scratch; /* the decoded bytea columns of one row */
    size_t               scratch_size;
    bool                 unprepared;    /* the last batch could not use the prepared statements */
    bool                 prepared;      /* this connection has prepared the statements */
    int                  short_batches; /* sent since then; counted only until it asks for `binds` */
    bool                 binds;         /* it has prepared them for pipelines too */
    bool                 pooled;        /* a pooler may give each transaction a different session */
    bool                 standby;       /* the server was in recovery when the session began */
    bool                 failed;        /* an exchange ended with HF__ERROR_LOST, so replies may be unread */
    hf__pg_sight         sight;
} hf__pg_conn;

/* As exchange() and ended() of hf__driver. */
[[nodiscard]] int hf__pg_exchange(void *conn, const char *text, size_t len, int64_t deadline_us, hf__reply *reply,
                                  hf_error *err);
bool              hf__pg_ended(void *conn, int64_t deadline_us);

/* Polls the socket for `events`. Returns the ready ones, or 0 on timeout or cancellation. */
int hf__pg_wait(const hf__pg_conn *conn, short events, int64_t deadline_us);

#endif

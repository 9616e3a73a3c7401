/* SPDX-License-Identifier: MIT */
/*
 * One connection to MySQL or MariaDB, through the client library's non-blocking calls. Every wait has a deadline.
 * Sockets are close-on-exec, and no write raises SIGPIPE.
 */
#ifndef HF_STORES_MYSQL_CONN_H
#define HF_STORES_MYSQL_CONN_H

#include <mysql.h>

#include "stores/sql/mysql/target.h"
#include "stores/sql/server/driver/driver.h"

typedef struct hf__my_conn {
    MYSQL               *mysql;
    const hf__my_target *target;
    bool                 has_unread;             /* the previous batch has unread results */
    bool                 in_step;                /* it has logged in, and has abandoned no reply since */
    bool                 says_tx;                /* the server's transaction_read_only is still named tx_read_only */
    bool                 ends_idle_transactions; /* the session has MariaDB's idle_transaction_timeout */
    int                  stop_fd;                /* becomes readable to cancel a wait; 0: none */

    /* Takes the place of hf__my_wait() within the library's calls; may be NULL. */
    int (*wait)(struct hf__my_conn *conn, int wanted, int64_t deadline_us);
} hf__my_conn;

/* The driver's exchange() and ended(). */
[[nodiscard]] int hf__my_exchange(void *conn, const char *text, size_t len, int64_t deadline_us, hf__reply *reply,
                                  hf_error *err);
bool              hf__my_ended(void *conn, int64_t deadline_us);

/* Sends the text as it is, so it also works on a read-only server. The caller has called hf__my_io_begin(). */
[[nodiscard]] int hf__my_exchange_plain(hf__my_conn *conn, const char *text, int64_t deadline_us, hf__reply *reply,
                                        hf_error *err);

#endif

/* SPDX-License-Identifier: MIT */
/* Helpers for the client library's non-blocking calls: waits with a deadline, and protection from SIGPIPE. */
#ifndef HF_STORES_MYSQL_IO_H
#define HF_STORES_MYSQL_IO_H

#include <signal.h>

#include "stores/sql/mysql/conn.h"

typedef struct hf__my_io {
    sigset_t old;
    bool     guards;
} hf__my_io;

/* These enclose every library call that writes, and keep SIGPIPE from the calling thread. */
void hf__my_io_begin(hf__my_io *io);
void hf__my_io_end(const hf__my_io *io);

/* Waits for the MYSQL_WAIT_* events in `wanted`. Returns the ready ones, or 0 on timeout or cancellation. */
int hf__my_wait(const hf__my_conn *conn, int wanted, int64_t deadline_us);

/* The same for a wait within a call of the library. After 0, the connection is out of step. */
int hf__my_wait_in_call(hf__my_conn *conn, int wanted, int64_t deadline_us);

/* Completes a non-blocking call. `wait` is the result of its _start function, and `resume` calls its _cont function.
 * Yields false if the deadline has passed; the connection must then be closed. */
#define HF__MY_FINISHED(conn, wait, deadline_us, resume)                                                               \
    ({                                                                                                                 \
        int wait_ = (wait), ready_ = 1;                                                                                \
        while (wait_ != 0 && (ready_ = hf__my_wait_in_call((conn), wait_, (deadline_us))) != 0)                        \
            wait_ = (resume);                                                                                          \
        ready_ != 0;                                                                                                   \
    })

#endif

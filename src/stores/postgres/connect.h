/* SPDX-License-Identifier: MIT */
/* The PostgreSQL driver: it connects and sets up the session. conn.h runs the batches. */
#ifndef HF_STORES_POSTGRES_CONNECT_H
#define HF_STORES_POSTGRES_CONNECT_H

#include "stores/postgres/conn.h"

extern const hf__driver hf__postgres_driver;

/* The process id of the backend that serves the connection now, or 0 on failure. */
int64_t hf__pg_session(hf__pg_conn *conn, int64_t deadline_us, hf_error *err);

#endif

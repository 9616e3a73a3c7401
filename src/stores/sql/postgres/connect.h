/* SPDX-License-Identifier: MIT */
/* Connects to PostgreSQL and sets up the session. conn.h runs the batches. */
#ifndef HF_STORES_POSTGRES_CONNECT_H
#define HF_STORES_POSTGRES_CONNECT_H

#include "stores/sql/postgres/conn.h"

/* As connect(), close() and read_only_query() of hf__driver. */
[[nodiscard]] int hf__pg_connect(void *conn, void *target, const hf__patience *patience, hf_error *err);
void              hf__pg_close(void *conn);
void              hf__pg_read_only_query(const void *conn, char sql[HF__READ_ONLY_SQL_SIZE]);

/* The process id of the backend that serves the connection now, or 0 on failure. */
int64_t hf__pg_session(hf__pg_conn *conn, int64_t deadline_us, hf_error *err);

#endif

/* SPDX-License-Identifier: MIT */
/* Classifies the errors of the server and of libpq, and writes their messages. */
#ifndef HF_STORES_POSTGRES_ERRORS_H
#define HF_STORES_POSTGRES_ERRORS_H

#include "stores/sql/postgres/conn.h"

hf__error_class hf__pg_classify(const char *state);

/* Reports an error with the first line of libpq's message. `reply` and `err` may be NULL. */
[[nodiscard]] int hf__pg_fail(const hf__pg_conn *conn, hf__error_class error_class, const char *state,
                              const char *message, hf__reply *reply, hf_error *err);

/* These report a lost connection and a timeout. */
[[nodiscard]] int hf__pg_lost(const hf__pg_conn *conn, hf__reply *reply, hf_error *err);
[[nodiscard]] int hf__pg_timed_out(const hf__pg_conn *conn, hf__reply *reply, hf_error *err);

/* Reports a failed connect. libpq gives the reason only as text, one line per host. In verbose mode the text
 * includes the SQLSTATE. */
[[nodiscard]] int hf__pg_not_connected(const hf__pg_conn *conn, hf_error *err);

#endif

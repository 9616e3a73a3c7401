/* SPDX-License-Identifier: MIT */
/* Classifies the errors of the server and the client library, and writes their messages. */
#ifndef HF_STORES_MYSQL_ERRORS_H
#define HF_STORES_MYSQL_ERRORS_H

#include "stores/sql/mysql/conn.h"

#define HF__MY_TLS_FAILED 2026 /* appears in err->sys, like all MySQL error numbers */

/* These report a failed call, a failed connect and a timeout. `reply` and `err` may be NULL. */
[[nodiscard]] int hf__my_fail(hf__my_conn *conn, hf__reply *reply, hf_error *err);
[[nodiscard]] int hf__my_not_connected(hf__my_conn *conn, const char *password_flaw, hf_error *err);
[[nodiscard]] int hf__my_timed_out(const hf__my_conn *conn, hf__reply *reply, hf_error *err);

#endif

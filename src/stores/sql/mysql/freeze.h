/* SPDX-License-Identifier: MIT */
/*
 * Tells whether an operator has frozen the server, as before a switchover. read_only does not bind an account with
 * SUPER, CONNECTION_ADMIN or READ_ONLY ADMIN, and each session of the store overrides transaction_read_only. So the
 * store reads the global values of both itself.
 */
#ifndef HF_STORES_MYSQL_FREEZE_H
#define HF_STORES_MYSQL_FREEZE_H

#include "stores/sql/mysql/conn.h"

/* An SQL expression for hf__my_conn.says_tx. It is 1 on MariaDB before 11.1, whatever version a proxy announces. */
#define HF__MY_SAYS_TX "0 /*M! +1 */ /*M!110100 -1 */"

/* The driver's read_only_query(). */
void hf__my_read_only_query(const void *conn, char sql[HF__READ_ONLY_SQL_SIZE]);

#define HF__MY_FREEZE_CHECK_SIZE 192

/* A SET statement that fails if the server is frozen, and so ends its batch. */
const char *hf__my_freeze_check(const hf__my_conn *conn);

/* Whether the connection's last error comes from that statement. */
bool hf__my_has_met_freeze(const hf__my_conn *conn);

/* Reports the freeze as the server would to an ordinary account. `err` may be NULL. */
[[nodiscard]] int hf__my_fail_frozen(const hf__my_conn *conn, hf__reply *reply, hf_error *err);

#endif

/* SPDX-License-Identifier: MIT */
/* The check operation of MySQL and MariaDB. */
#ifndef HF_STORES_MYSQL_CHECK_H
#define HF_STORES_MYSQL_CHECK_H

#include "stores/sql/server/client/state.h"

[[nodiscard]] int hf__mysql_check(hf__db *db, hf__db_conn *conn, hf_request *request);

#endif

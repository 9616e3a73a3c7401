/* SPDX-License-Identifier: MIT */
/* The check operation of PostgreSQL. */
#ifndef HF_STORES_POSTGRES_CHECK_H
#define HF_STORES_POSTGRES_CHECK_H

#include "stores/sql/server/client/state.h"

[[nodiscard]] int hf__postgres_check(hf__db *db, hf__db_conn *conn, hf_request *request);

#endif

/* SPDX-License-Identifier: MIT */
/*
 * Opens the connections of the pool. Far from the server, a login may take longer than a request has. It then runs on
 * a thread and goes on after the request has failed, so the next request finds the connection open.
 */
#ifndef HF_STORES_DATABASE_OPENING_H
#define HF_STORES_DATABASE_OPENING_H

#include "stores/sql/server/client/state.h"

/* Whether the last login took much of a request's time. */
bool hf__db_is_far(hf__db *db);

/* As hf__pool_take(). A caller that gets a closed connection waits for an open one if the login fails. A renewal, and
 * any caller far from the server, does so during the login too. */
hf__db_conn *hf__db_take(hf__db *db, hf__pool_wish wish, int64_t deadline_us);

/* Opens the connection if it is closed, or if the server has closed it. For a patient connection, the deadline is
 * only that of the first reply. */
[[nodiscard]] int hf__db_ensure_open(hf__db *db, hf__db_conn *conn, int64_t deadline_us, hf_error *err);

/* Waits for the threads that are still connecting. db->closing has cancelled them. */
void hf__db_openings_finish(hf__db *db);

#endif

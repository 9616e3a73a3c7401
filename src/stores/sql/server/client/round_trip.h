/* SPDX-License-Identifier: MIT */
/* Exchanges with the server, on a connection of the pool. */
#ifndef HF_STORES_DATABASE_ROUND_TRIP_H
#define HF_STORES_DATABASE_ROUND_TRIP_H

#include "stores/sql/server/client/state.h"

/* Takes a connection from the pool and initializes a batch. Fails if none is free by the deadline. Releases,
 * renewals and woken waiters use the urgent form, so that a burst of attempts cannot delay them. */
[[nodiscard]] int hf__db_checkout(hf__db *db, int number, int64_t deadline_us, hf__db_conn **conn, hf__batch *batch,
                                  hf_error *err);
[[nodiscard]] int hf__db_checkout_urgent(hf__db *db, int number, int64_t deadline_us, hf__db_conn **conn,
                                         hf__batch *batch, hf_error *err);
[[nodiscard]] int hf__db_checkout_for(hf__db *db, hf__pool_wish wish, int64_t deadline_us, hf__db_conn **conn,
                                      hf__batch *batch, hf_error *err);
void              hf__db_checkin(hf__db *db, hf__db_conn *conn, hf__batch *batch);

/* For opening and administration (contract 25). Until the checkin, a round trip has at least one server timeout from
 * the last reply, whatever its own deadline. */
[[nodiscard]] int hf__db_checkout_patient(hf__db *db, int64_t deadline_us, hf__db_conn **conn, hf__batch *batch,
                                          hf_error *err);

/* Fails a request that has waited for a connection from queued_us until its deadline. The text says why. */
[[nodiscard]] int hf__db_fail_unsent(hf__db *db, int64_t queued_us, hf_error *err);

/* Runs a batch. Connects if needed, and retries transient errors until the deadline. */
[[nodiscard]] int hf__db_round_trip(hf__db *db, hf__db_conn *conn, hf__batch *batch, int64_t deadline_us,
                                    hf__reply *reply, hf_error *err);

/* Runs `sql` and returns the first column of the first row as text, or "" if there is no row. */
[[nodiscard]] int hf__db_query(hf__db *db, hf__db_conn *conn, const char *sql, char *text, size_t size,
                               int64_t deadline_us, hf_error *err);

/* The last time to send an attempt. A later one could not be answered by its deadline, and would only cost the
 * connection. A release is sent in any case, because it has its effect without a reply. */
int64_t hf__db_last_send_us(const hf__db *db, int64_t deadline_us);

/* A deadline of one server timeout from now. */
int64_t hf__db_deadline(const hf__db *db);

/* Records a reading of the server's clock that has just arrived. */
void hf__db_record_clock(hf__db *db, int64_t now_us);

/* Implements clock_us(). */
int64_t hf__db_clock_us(hf_store *store);

#endif

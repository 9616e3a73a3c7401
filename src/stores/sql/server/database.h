/* SPDX-License-Identifier: MIT */
/*
 * The engine of the MySQL and PostgreSQL stores: the ticket queue (stores/sql/queue/queue.h) on a database server.
 *
 * Each exchange with the server costs a round trip, and a client may stall at any moment. So a transaction never
 * waits for its client: it is sent as one batch of statements, with its conditions in the SQL.
 *
 * Each name has a row in holdfast_lock. The lock on that row orders the name's claims, and the row issues their
 * tickets. An attempt holds the row lock from drawing its ticket to the commit. It reads the queue afterwards and
 * evaluates it in the client. That is safe because a granted claim stays granted until its own row is deleted.
 *
 * A request runs on a pooled connection, and blocks its thread (stores/shared/executor.h). If the connections are busy,
 * attempts and releases share round trips (sharing.h). A connection is closed if its reply does not arrive in time.
 */
#ifndef HF_STORES_DATABASE_DATABASE_H
#define HF_STORES_DATABASE_DATABASE_H

#include "stores/sql/server/client/round_trip.h"

#define HF__DB_CAPS                                                                                                    \
    (HF_CAP_LATE | HF_CAP_FIFO | HF_CAP_LEASED_PLACE | HF_CAP_FENCE | HF_CAP_KEEP | HF_CAP_SEMAPHORE | HF_CAP_RW |     \
     HF_CAP_FAIR | HF_CAP_ONCE | HF_CAP_DETACH | HF_CAP_PREFIX)

/* Connects, and checks or creates the tables. The caller has set base, driver, target, url, create and
 * connections. */
[[nodiscard]] int hf__db_open(hf__db *db, hf_error *err);
[[nodiscard]] int hf__db_start(hf__db *db, hf_error *err); /* starts the sweeper; call it when `db` is complete */
void              hf__db_close(hf__db *db);

void hf__db_begin(hf_store *store, hf_request *request);
void hf__db_drive(hf_store *store, hf_request *request);
void hf__db_watch(hf_store *store, hf_claim *claim, bool dozes);
void hf__db_unwatch(hf_store *store, hf_claim *claim);

#endif

/* SPDX-License-Identifier: MIT */
/* Removes what no request will remove. */
#ifndef HF_STORES_DATABASE_SWEEP_H
#define HF_STORES_DATABASE_SWEEP_H

#include "stores/sql/server/client/state.h"

/* Prepares db->sweeper, which sweeps from time to time once its thread is started. */
void hf__db_sweeper_init(hf__db *db);

/* Makes the sweeper begin at once. Call it before the thread starts. */
void hf__db_sweeper_note_backlog(hf__db *db);

/* Deletes expired claims and marks, and the rows of names whose last ticket is older than older_us. Returns HF_BUSY if
 * it had no time for all of them. */
[[nodiscard]] int hf__db_sweep(hf__db *db, hf__db_conn *conn, int64_t older_us, int64_t interval_us,
                               int64_t deadline_us, hf_error *err);

#endif

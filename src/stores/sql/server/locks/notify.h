/* SPDX-License-Identifier: MIT */
/* Wakes waiters. Each function is described in notify.c. */
#ifndef HF_STORES_DATABASE_NOTIFY_H
#define HF_STORES_DATABASE_NOTIFY_H

#include "stores/sql/server/client/state.h"

#define HF__NAMED_LOCK_SIZE 48

/* Whether the claim holds a named lock, on which its successor can wait. MySQL's column for that is `bell`. It takes
 * the position that a FIFO's device has in the rows of SQLite. */
static inline bool hf__db_has_named_lock(const hf__place *place)
{
    return place->liveness.device != 0;
}

/* This client's own waiters that a release must wake. */
#define HF__DB_WAKES_MAX 32
typedef struct hf__db_wakes {
    hf_id  ids[HF__DB_WAKES_MAX];
    size_t count;
    bool   more; /* `ids` overflowed: wake all waiters of the name */
} hf__db_wakes;

/* The name of a claim's named lock (GET_LOCK). */
void hf__db_named_lock(const hf_id *id, char named_lock[HF__NAMED_LOCK_SIZE]);

void hf__db_add_unlock(const hf__db *db, hf__batch *batch, const hf__place *place);
void hf__db_add_own_unlock(const hf__db *db, hf__batch *batch, const hf_claim *claim);
void hf__db_unlock_on_undo(hf__batch *batch, const hf_id *id);
void hf__db_add_notify(const hf__db *db, hf__batch *batch, const char *name, size_t len, bool first);
bool hf__db_wakes_row(void *wakes, const hf__sql_value *columns, int count);
void hf__db_wakes_restart(void *wakes);
void hf__db_wakes_post(const hf__db *db, const hf__db_wakes *wakes, const char *name, size_t len);
void hf__db_wake_successors(hf__db *db, const hf_claim *claim);
void hf__db_notify(hf__db *db, hf__db_conn *conn, hf__batch *batch, const char *name, size_t len, bool first,
                   int64_t deadline_us);

#endif

/* SPDX-License-Identifier: MIT */
/* Reads the queue of one name from the server. */
#ifndef HF_STORES_DATABASE_QUEUE_H
#define HF_STORES_DATABASE_QUEUE_H

#include "stores/sql/server/client/state.h"

/* The queue of one name, as read from the server. */
typedef struct hf__db_queue {
    hf__queue    queue;  /* claims, without tombstones */
    hf_holder    holder; /* of the first unexpired claim */
    bool         has_holder;
    int64_t      now_us;
    bool         failed;
    size_t       tombstones;
    bool         tombstone; /* `id` has a tombstone */
    const hf_id *id;
} hf__db_queue;

bool hf__db_queue_row(void *arg, const hf__sql_value *columns, int count);
void hf__db_queue_restart(void *arg);
bool hf__db_queue_expired(const hf__db_queue *queue, const hf__place *before);

/* Adds HF__DB_QUEUE to the batch, and runs it. */
[[nodiscard]] int hf__db_read_queue(hf__db *db, hf__db_conn *conn, hf__batch *batch, hf_request *request,
                                    hf__sql_value name, hf__db_queue *q);

/* Adds HF__DB_ENTER. In a transaction, the claim then stays granted until the commit. */
void hf__db_add_enter(hf__batch *batch, const hf_claim *claim, int64_t lease_ms);

#endif

/* SPDX-License-Identifier: MIT */
/* The attempt operation. */
#ifndef HF_STORES_DATABASE_ATTEMPT_H
#define HF_STORES_DATABASE_ATTEMPT_H

#include "stores/sql/queue/mark.h"
#include "stores/sql/server/locks/queue.h"
#include "stores/sql/server/locks/stay.h"

/* What the round trip of a group has found out for one attempt. */
typedef struct hf__db_sighting {
    bool         woken;    /* the member has only tried to enter, so `q` was not read */
    bool         stays;    /* the member has read `stay` instead of `q` */
    bool         in_doubt; /* the batch was sent twice */
    bool         complete; /* the batch has succeeded, so the fields below are valid */
    bool         entered;  /* a queued claim is now granted and renewed; a new one was granted as it joined */
    hf__db_queue q;
    hf__db_stay  stay;
    hf__sql_mark mark;
    int64_t      started_us; /* the server's clock before the batch */
    uint64_t     wake_count; /* the waiters' wake count before the batch */
    int          conn;
} hf__db_sighting;

int hf__db_attempt(hf__db *db, hf_request *request);

typedef enum hf__db_progress {
    HF__DB_ATTEMPT_SETTLED, /* its status is set */
    HF__DB_ATTEMPT_OPEN,    /* hf__db_attempt() must continue it */
    HF__DB_ATTEMPT_SKIPPED, /* open too; it has surely not joined here, so another group may take it */
    HF__DB_ATTEMPT_MARKED,  /* open too, but the mark that was seen answers it as soon as its claim is removed */
} hf__db_progress;

/* Decides an attempt without a round trip. */
hf__db_progress hf__db_attempt_settle(hf__db *db, hf_request *request, const hf__db_sighting *seen);

/* Whether a wake caused the claim's attempt, as opposed to the retry timer, so that it probably fits. Never true for
 * permits: such a waiter is also woken when it only becomes the first. */
bool hf__db_was_woken(hf__db *db, const hf_claim *claim);

#endif

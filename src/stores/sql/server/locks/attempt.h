/* SPDX-License-Identifier: MIT */
/* The attempt operation. */
#ifndef HF_STORES_DATABASE_ATTEMPT_H
#define HF_STORES_DATABASE_ATTEMPT_H

#include "stores/sql/queue/mark.h"
#include "stores/sql/server/locks/queue.h"
#include "stores/sql/server/locks/stay.h"

/* What the round trip of a group has done for one of its attempts. */
enum hf__db_sight : unsigned char {
    HF__DB_SAW_NOTHING, /* it has failed, so only `in_doubt` and `conn` are valid */
    HF__DB_SAW_SPAN,    /* it has read `stay`, for a waiter far back */
    HF__DB_SAW_ENTRY,   /* it has only tried to let a woken waiter enter */
    HF__DB_SAW_QUEUE,   /* it has tried to add a new claim or to let a queued one enter, and has then read `q` */
};

typedef struct hf__db_sighting {
    enum hf__db_sight sight;
    bool              in_doubt; /* the batch was sent twice */
    bool              entered;  /* a queued claim is now granted and renewed; a new one was granted as it joined */
    hf__db_queue      q;
    hf__db_stay       stay;
    hf__sql_mark      mark;
    int64_t           started_us; /* the server's clock before the batch */
    uint64_t          wake_count; /* the waiters' wake count before the batch */
    int               conn;
} hf__db_sighting;

[[nodiscard]] int hf__db_attempt(hf__db *db, hf_request *request);

typedef enum hf__db_progress {
    HF__DB_ATTEMPT_SETTLED, /* its status is set */
    HF__DB_ATTEMPT_OPEN,    /* hf__db_attempt() must continue it */
    HF__DB_ATTEMPT_SKIPPED, /* open too; it has surely not joined here, so another group may take it */
    HF__DB_ATTEMPT_MARKED,  /* open too, but the mark that was seen answers it as soon as its claim is removed */
} hf__db_progress;

/* Decides an attempt without a round trip. */
hf__db_progress hf__db_attempt_settle(hf__db *db, hf_request *request, const hf__db_sighting *seen);

#endif

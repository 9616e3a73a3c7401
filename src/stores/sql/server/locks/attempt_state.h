/* SPDX-License-Identifier: MIT */
/* The state of one attempt, which attempt.c decides and refusal.c registers as a waiter. */
#ifndef HF_STORES_DATABASE_ATTEMPT_STATE_H
#define HF_STORES_DATABASE_ATTEMPT_STATE_H

#include "stores/sql/queue/mark.h"
#include "stores/sql/server/locks/queue.h"
#include "stores/sql/server/locks/stay.h"

/* What the round trip that has read the queue did to the claim. */
enum hf__db_joining : unsigned char {
    /* Nothing. If the queue has the claim, an earlier round trip or attempt has added it. */
    HF__DB_NOT_JOINED,
    /* It added the claim, which therefore has its whole lease. The claim may have been blocked when it was committed,
     * even if it fits now. */
    HF__DB_JOINED,
    /* It added the claim, and the server saw that it fitted. Only a group's round trip finds that out. */
    HF__DB_JOINED_AS_HOLDER,
    /* It drew no ticket, and the queue is empty. So the claim would be granted, if the mark did not refuse it. */
    HF__DB_FOUND_IDLE,
};

typedef struct hf__db_attempt_state {
    hf__db     *db;
    hf_request *request;
    hf_claim   *claim; /* its cookie has its ticket, and is 0 while it is not known to be in the queue (cookie.h) */
    int         status;

    hf__db_conn *conn;   /* NULL after a group's round trip: no further one is possible */
    int          number; /* of the connection that ran the join */
    hf__batch    batch;
    int          rounds; /* how often the attempt has begun again, because the queue had changed */

    /* These hold for the whole attempt. */
    bool woken; /* a notification caused it */
    bool doubt; /* an attempt of this claim was sent more than once, so a copy may still arrive */

    /* What the last round trip has read. */
    enum hf__db_joining joining;
    hf__db_queue        q;
    hf__db_stay         stay;
    hf__sql_mark        mark;       /* the name's record of work done once, if the claim has `once` */
    uint64_t            wake_count; /* the waiters' wake count before the queue was read */
} hf__db_attempt_state;

static inline bool hf__db_has_just_joined(const hf__db_attempt_state *op)
{
    return op->joining == HF__DB_JOINED || op->joining == HF__DB_JOINED_AS_HOLDER;
}

#endif

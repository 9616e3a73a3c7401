/* SPDX-License-Identifier: MIT */
/*
 * The ticket queue of one name: pure computation on an array, without SQL or a clock. The granted state is never
 * stored, but follows from the queue rule.
 *
 * A transaction flags places as removed, added or changed instead of moving them. One pass over the array then sees
 * the queue both before and after the transaction, and finds the waiters to wake.
 */
#ifndef HF_STORES_SQL_QUEUE_H
#define HF_STORES_SQL_QUEUE_H

#include "stores/shared/queue_rule.h"

/* A claim's client, and the FIFO that shows whether it is alive. With inode 0, only the lease decides. */
typedef struct hf__liveness {
    hf_id   client;
    int64_t device;
    int64_t inode;
} hf__liveness;

typedef enum hf__liveness_state { HF__ALIVE, HF__DEAD, HF__UNSURE } hf__liveness_state;

/* One claim of the name. */
typedef struct hf__place {
    int64_t      ticket;
    hf_id        id;
    enum hf_kind kind;
    enum hf_mode mode;
    int64_t      capacity;
    int64_t      weight;
    int64_t      weight_before; /* as it was when the transaction began */
    int64_t      expires_us;
    hf__liveness liveness;
    bool         gone;    /* removed in this transaction */
    bool         fresh;   /* added in this transaction */
    bool         altered; /* its expiry changed, so its waiter must retry */
} hf__place;

/* In the order of tickets. */
typedef struct hf__queue {
    hf__place *places;
    size_t     count;
    size_t     allocated;
} hf__queue;

/* Appends a zeroed place. Returns NULL if out of memory. */
hf__place *hf__queue_add(hf__queue *queue);
void       hf__queue_free(hf__queue *queue);

hf__demand hf__place_demand(const hf__place *place);

/* The live place with this id, or NULL. */
hf__place *hf__queue_find(const hf__queue *queue, const hf_id *id);

/* The highest ticket in the queue, including removed places; 0 if it is empty. */
int64_t hf__queue_tail(const hf__queue *queue);

/* The first other live place whose kind or capacity differs from the claim's, or NULL. */
const hf__place *hf__queue_conflict(const hf__queue *queue, const hf_claim *claim);

/* Whether the claim is granted at `place`. If that is NULL, whether it would be granted behind all live places. */
bool hf__queue_admits(const hf__queue *queue, const hf_claim *claim, const hf__place *place);

bool hf__queue_granted(const hf__queue *queue, const hf__place *place);

/* The position among the waiters, starting at 1; 0 if the place is granted. */
int64_t hf__queue_position(const hf__queue *queue, const hf__place *place);

/*
 * Calls each() for the blockers that a waiter must watch, in ticket order, until it returns false. The first waiter
 * watches all holders. Any other waiter watches its predecessor. A NULL `place` stands for a claim at the end of the
 * queue.
 */
typedef bool hf__place_fn(void *arg, hf__place *place);
void         hf__queue_blockers(const hf__queue *queue, const hf__place *place, hf__place_fn *each, void *arg);

/* Calls each() for the waiters that the transaction has granted, and for those that have a new blocker. */
void hf__queue_to_wake(const hf__queue *queue, hf__place_fn *each, void *arg);

#endif

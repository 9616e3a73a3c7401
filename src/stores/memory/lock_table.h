/* SPDX-License-Identifier: MIT */
/*
 * A world: the locks of one "memory:" URL, shared by all clients of this process that name it. It is the contract of
 * <holdfast/store.h> in its plainest form, and the specification for the other stores.
 *
 * A name that is in use is a line of rows, one for each claim, ordered by ticket. A claim is granted when the weights
 * of all rows up to its own fit the capacity. So every kind is first come, first served, and a grant is never undone by
 * what happens behind it.
 *
 * All functions run under the world's mutex, but for those that say otherwise.
 */
#ifndef HF_STORES_MEMORY_LOCK_TABLE_H
#define HF_STORES_MEMORY_LOCK_TABLE_H

#include <pthread.h>

#include <holdfast/store.h>

#include "base/table.h"

struct memory_store;

typedef struct claim_row {
    struct claim_row    *prev, *next;
    struct memory_store *store; /* whose claim it is; NULL: freed from its holder's life (keep_ms) */
    hf_id                id;
    int64_t              ticket;
    int64_t              weight;
    int64_t              expires_us;
    int                  mode;
    bool                 granted;  /* the weights fit: seen by an attempt, or told */
    bool                 watching; /* news is wanted */
    bool                 pending;  /* there was news while nobody watched */
    hf_holder            holder;
} claim_row;

typedef struct lock_queue {
    UT_hash_handle hh;
    claim_row     *rows;
    int            kind;
    int64_t        limit, capacity;
    int64_t        last_ticket; /* ticket */
    size_t         name_len;
    char           name[];
} lock_queue;

typedef struct notification {
    struct memory_store *store;
    hf_id                claim;
} notification;

typedef struct tombstone {
    struct tombstone *prev, *next;
    hf_id             id;
    int64_t           until_us;
} tombstone;

typedef struct lock_table {
    struct lock_table *prev, *next;
    unsigned           refs;
    pthread_mutex_t    mutex;
    pthread_cond_t     posted; /* a store's count of posts in progress became 0 */
    lock_queue        *queues;
    tombstone         *tombstones;
    int64_t            ticket_floor; /* tickets of idle names that were dropped are not above it */

    notification *outbox; /* by the verb that runs: who gets news when the mutex is free */
    size_t        outbox_count, outbox_capacity;

    char name[];
} lock_table;

/* The world of this name, made at need, with a reference; NULL: no memory. Not under any mutex. */
lock_table *hf__lock_table_open(const char *name);
void        hf__lock_table_close(lock_table *table);

/* A claim's row, or NULL. */
claim_row *hf__lock_table_find(lock_table *table, const hf_claim *claim);

/* Calls `each` for every row (of one name, or of all in their order) until it returns false. */
void hf__lock_table_visit(lock_table *table, const hf_request *request,
                          bool (*each)(const lock_queue *queue, const claim_row *row, int64_t place, void *arg),
                          void *arg);

/* The verbs, in rules.c: they fill request->status and request->verdict. */
void hf__lock_table_attempt(lock_table *table, struct memory_store *store, hf_request *request, int64_t now_us);
void hf__lock_table_release(lock_table *table, hf_request *request, int64_t now_us);
void hf__lock_table_renew(lock_table *table, hf_request *request, int64_t now_us);
void hf__lock_table_break(lock_table *table, hf_request *request, int64_t now_us);

/* ---- What rules.c needs of world.c ---------------------------------------------------------------------------- */

lock_queue *hf__lock_table_queue_find(lock_table *table, const char *name, size_t len);
lock_queue *hf__lock_table_queue_add(lock_table *table, const hf_claim *claim);

/* An idle name leaves nothing but the floor, above which its next ticket starts. */
void hf__lock_table_queue_drop_if_idle(lock_table *table, lock_queue *queue);

claim_row *hf__lock_table_row_find(const lock_queue *queue, const hf_id *id);
void       hf__lock_table_row_remove(lock_queue *queue, claim_row *row);

/* What has expired is removed before anyone is let past it (contract 11). */
void hf__lock_table_remove_expired(lock_table *table, lock_queue *queue, int64_t now_us);

/* Whose claims get news when the verb is over: this one; those whom the weights before them now let in; the first that
 * waits, since an end comes sooner than it was told. */
void hf__lock_table_notify_row(lock_table *table, const claim_row *row);
void hf__lock_table_grant_waiters(lock_table *table, lock_queue *queue);
void hf__lock_table_notify_first_waiter(lock_table *table, lock_queue *queue);

#endif

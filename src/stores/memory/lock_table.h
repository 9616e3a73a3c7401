/* SPDX-License-Identifier: MIT */
/*
 * A lock table holds the locks of one "memory:" URL, for all clients of the process that open it. It is the
 * reference implementation of the contract in <holdfast/store.h>.
 *
 * Each name in use has a queue with one row per claim, ordered by ticket. The queue rule decides which rows are
 * granted, so every kind of lock is first come, first served.
 *
 * All functions but open and close run under the table's mutex.
 */
#ifndef HF_STORES_MEMORY_LOCK_TABLE_H
#define HF_STORES_MEMORY_LOCK_TABLE_H

#include <pthread.h>

#include <holdfast/store.h>

#include "base/table.h"
#include "stores/memory/marks.h"
#include "stores/shared/listing.h"
#include "stores/shared/queue_rule.h"

struct memory_store;

typedef struct claim_row {
    struct claim_row    *prev, *next;
    struct memory_store *store; /* the claim's client; NULL: closed, detached, or released with keep_ms */
    hf_id                id;
    int64_t              ticket;
    hf__demand           demand;
    int64_t              limit; /* as the claim gave it */
    int64_t              expires_us;
    enum hf_mode         mode;
    bool                 granted;  /* the row fits the capacity */
    bool                 watching; /* the client wants notifications */
    bool                 pending;  /* a notification fell due while the row was not watched */
    bool                 detached; /* held by a token */
    hf_holder            holder;
} claim_row;

typedef struct lock_queue {
    UT_hash_handle hh;
    claim_row     *rows;
    int64_t        last_ticket;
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
    mark_table         marks;
    int64_t            ticket_floor; /* the highest ticket of all dropped queues */

    notification *outbox; /* to be posted after the mutex is unlocked */
    size_t        outbox_count, outbox_capacity;

    char name[];
} lock_table;

/* Finds or creates the table and takes a reference. Returns NULL if out of memory. A table outlives its clients
 * while it has marks or detached grants. */
lock_table *hf__lock_table_open(const char *name);
void        hf__lock_table_close(lock_table *table);

/* A claim's row, or NULL. */
claim_row *hf__lock_table_find(lock_table *table, const hf_claim *claim);

/* Claims that outlive their client get no more notifications. */
void hf__lock_table_forget_store(lock_table *table, const struct memory_store *store);

/* Adds the claims or the marks that the request asks for. */
void hf__lock_table_list(lock_table *table, const hf_request *request, hf__listing *listing, int64_t now_us);

/* These are in operations.c. They fill request->status and request->verdict. */
void hf__lock_table_attempt(lock_table *table, struct memory_store *store, hf_request *request, int64_t now_us);
void hf__lock_table_release(lock_table *table, hf_request *request, int64_t now_us);
void hf__lock_table_renew(lock_table *table, hf_request *request, int64_t now_us);
void hf__lock_table_detach(lock_table *table, hf_request *request, int64_t now_us);
void hf__lock_table_attach(lock_table *table, hf_request *request, int64_t now_us);
void hf__lock_table_break(lock_table *table, hf_request *request, int64_t now_us);

/* ---- Queues and rows, for operations.c ---- */

lock_queue *hf__lock_table_queue_find(lock_table *table, const char *name, size_t len);
lock_queue *hf__lock_table_queue_add(lock_table *table, const hf_claim *claim);

/* Frees an empty queue. ticket_floor keeps the name's tickets rising. */
void hf__lock_table_queue_drop_if_idle(lock_table *table, lock_queue *queue);

claim_row *hf__lock_table_row_find(const lock_queue *queue, const hf_id *id);
void       hf__lock_table_row_remove(lock_queue *queue, claim_row *row);

/* Call before granting, so that no claim passes an expired row that still exists (contract 11). */
void hf__lock_table_remove_expired(lock_table *table, lock_queue *queue, int64_t now_us);

/* These add notifications to the outbox: for one row, for the rows that can be granted now, or for the first waiter. */
void hf__lock_table_notify_row(lock_table *table, const claim_row *row);
void hf__lock_table_grant_waiters(lock_table *table, lock_queue *queue);
void hf__lock_table_notify_first_waiter(lock_table *table, lock_queue *queue);

#endif

/* SPDX-License-Identifier: MIT */
/* The lock tables of the process, their queues, and the choice of waiters to notify. */
#include "stores/memory/lock_table.h"

#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "base/array.h"
#include "base/id.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "stores/memory/state.h"

static pthread_mutex_t tables_mutex = PTHREAD_MUTEX_INITIALIZER;
static lock_table     *tables;

/* A forked child starts without tables, because the parent's threads may have held their mutexes. */
static void reset_in_child(void)
{
    tables = NULL;
    pthread_mutex_init(&tables_mutex, NULL);
}

static void watch_for_fork(void)
{
    pthread_atfork(NULL, NULL, reset_in_child);
}

static lock_table *table_new(const char *name)
{
    lock_table *table = calloc(1, sizeof *table + strlen(name) + 1);

    if (table == NULL)
        return NULL;
    strcpy(table->name, name);
    pthread_mutex_init(&table->mutex, NULL);
    hf__cond_init(&table->posted);
    DL_APPEND(tables, table);
    return table;
}

lock_table *hf__lock_table_open(const char *name)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    lock_table           *table;

    pthread_once(&once, watch_for_fork);
    pthread_mutex_lock(&tables_mutex);
    DL_FOREACH (tables, table)
        if (strcmp(table->name, name) == 0)
            break;
    if (table == NULL)
        table = table_new(name);
    if (table != NULL)
        table->refs++;
    pthread_mutex_unlock(&tables_mutex);
    return table;
}

static void queue_free(lock_table *table, lock_queue *queue)
{
    claim_row *row, *next;

    DL_FOREACH_SAFE (queue->rows, row, next)
        free(row);
    HASH_DEL(table->queues, queue);
    free(queue);
}

static void table_free(lock_table *table)
{
    lock_queue *queue, *next;
    tombstone  *entry, *later;

    HASH_ITER (hh, table->queues, queue, next)
        queue_free(table, queue);
    DL_FOREACH_SAFE (table->tombstones, entry, later)
        free(entry);
    hf__heap_finish(&table->marks.by_expiry);
    pthread_cond_destroy(&table->posted);
    pthread_mutex_destroy(&table->mutex);
    free(table);
}

/* Under tables_mutex, which is all that guards a table without clients. */
static bool is_needed(const lock_table *table, int64_t now_us)
{
    const claim_row *row;

    if (table->refs > 0)
        return true;
    for (const lock_queue *queue = table->queues; queue != NULL; queue = queue->hh.next)
        DL_FOREACH (queue->rows, row)
            if (row->detached && row->expires_us > now_us)
                return true;
    return table->marks.by_name != NULL;
}

void hf__lock_table_close(lock_table *table)
{
    lock_table *each, *next;

    pthread_mutex_lock(&tables_mutex);
    table->refs--;
    DL_FOREACH_SAFE (tables, each, next) {
        if (each->refs == 0)
            hf__mark_table_expire(&each->marks, hf__now_us());
        if (!is_needed(each, hf__now_us())) {
            DL_DELETE(tables, each);
            table_free(each);
        }
    }
    pthread_mutex_unlock(&tables_mutex);
}

lock_queue *hf__lock_table_queue_find(lock_table *table, const char *name, size_t len)
{
    lock_queue *queue;

    HASH_FIND(hh, table->queues, name, len, queue);
    return queue;
}

lock_queue *hf__lock_table_queue_add(lock_table *table, const hf_claim *claim)
{
    lock_queue *queue = calloc(1, sizeof *queue + claim->name_len + 1);

    if (queue == NULL)
        return NULL;
    memcpy(queue->name, claim->name, claim->name_len);
    queue->name_len = claim->name_len;
    HASH_ADD_KEYPTR(hh, table->queues, queue->name, queue->name_len, queue);
    if (queue->hh.tbl != NULL)
        return queue;
    free(queue);
    return NULL;
}

void hf__lock_table_queue_drop_if_idle(lock_table *table, lock_queue *queue)
{
    if (queue->rows != NULL)
        return;
    if (queue->last_ticket > table->ticket_floor)
        table->ticket_floor = queue->last_ticket;
    queue_free(table, queue);
}

claim_row *hf__lock_table_row_find(const lock_queue *queue, const hf_id *id)
{
    claim_row *row;

    DL_FOREACH (queue->rows, row)
        if (hf__id_equal(&row->id, id))
            return row;
    return NULL;
}

claim_row *hf__lock_table_find(lock_table *table, const hf_claim *claim)
{
    lock_queue *queue = hf__lock_table_queue_find(table, claim->name, claim->name_len);

    return queue != NULL ? hf__lock_table_row_find(queue, &claim->id) : NULL;
}

/* If out of memory, the notification is dropped. The waiter sees the change at its next attempt. */
void hf__lock_table_notify_row(lock_table *table, const claim_row *row)
{
    if (row->store == NULL || !HF_RESERVE(table->outbox, table->outbox_capacity, table->outbox_count + 1))
        return;
    table->outbox[table->outbox_count++] = (notification){row->store, row->id};
    row->store->posting++;
}

static void notify_if_watched(lock_table *table, claim_row *row)
{
    if (row->watching)
        hf__lock_table_notify_row(table, row);
    else
        row->pending = true;
}

/* Grants the waiting rows that now fit the capacity. */
void hf__lock_table_grant_waiters(lock_table *table, lock_queue *queue)
{
    hf__tally tally = {.holders = 0};

    for (claim_row *row = queue->rows; row != NULL && hf__tally_add(&tally, row->demand) == 0; row = row->next)
        if (!row->granted) {
            row->granted = true;
            notify_if_watched(table, row);
        }
}

/* The waiter must learn that the grant ahead expires earlier than its last refusal said. */
void hf__lock_table_notify_first_waiter(lock_table *table, lock_queue *queue)
{
    claim_row *row;

    DL_FOREACH (queue->rows, row)
        if (!row->granted) {
            notify_if_watched(table, row);
            return;
        }
}

void hf__lock_table_row_remove(lock_queue *queue, claim_row *row)
{
    DL_DELETE(queue->rows, row);
    free(row);
}

void hf__lock_table_remove_expired(lock_table *table, lock_queue *queue, int64_t now_us)
{
    claim_row *row, *next;
    bool       any = false;

    DL_FOREACH_SAFE (queue->rows, row, next)
        if (row->expires_us <= now_us) {
            hf__lock_table_row_remove(queue, row);
            any = true;
        }
    if (any)
        hf__lock_table_grant_waiters(table, queue);
}

void hf__lock_table_forget_store(lock_table *table, const struct memory_store *store)
{
    claim_row *row;

    for (const lock_queue *queue = table->queues; queue != NULL; queue = queue->hh.next)
        DL_FOREACH (queue->rows, row)
            if (row->store == store)
                row->store = NULL;
}

static void list_row(const lock_queue *queue, const claim_row *row, hf__listing *listing, int64_t now_us)
{
    hf_entry entry = {
        .name = queue->name,
        .name_len = queue->name_len,
        .kind = row->demand.kind,
        .mode = row->mode,
        .weight = row->mode == HF_MODE_COUNTED ? row->demand.weight : 1,
        .limit = row->limit,
        .fence = row->ticket,
        .holder = row->holder,
        .detached = row->detached,
    };

    entry.holder.left_ms = hf__ms_until(row->expires_us, now_us);
    hf__id_hex(&row->id, entry.claim);
    if (entry.holder.left_ms > 0)
        hf__listing_add_claim(listing, &entry, row->ticket);
}

static void list_queue(const lock_queue *queue, hf__listing *listing, int64_t now_us)
{
    for (const claim_row *row = queue != NULL ? queue->rows : NULL; row != NULL; row = row->next)
        list_row(queue, row, listing, now_us);
}

static void list_claims(lock_table *table, const hf_request *request, hf__listing *listing, int64_t now_us)
{
    if (request->name != NULL)
        list_queue(hf__lock_table_queue_find(table, request->name, request->name_len), listing, now_us);
    else
        for (const lock_queue *queue = table->queues; queue != NULL; queue = queue->hh.next)
            if (hf__listing_wants(request, queue->name, queue->name_len))
                list_queue(queue, listing, now_us);
    hf__listing_find_holders(listing);
}

static void list_mark(mark_row *row, hf__listing *listing, int64_t now_us)
{
    if (row != NULL)
        hf__listing_add_mark(listing, &hf__mark_row_read(row, now_us)->info);
}

static void list_marks(lock_table *table, const hf_request *request, hf__listing *listing, int64_t now_us)
{
    hf__mark_table_expire(&table->marks, now_us);
    if (request->name != NULL)
        list_mark(hf__mark_table_find(&table->marks, request->name, request->name_len), listing, now_us);
    else
        for (mark_row *row = table->marks.by_name; row != NULL; row = row->hh.next)
            if (hf__listing_wants(request, row->mark.info.name, row->mark.info.name_len))
                list_mark(row, listing, now_us);
}

void hf__lock_table_list(lock_table *table, const hf_request *request, hf__listing *listing, int64_t now_us)
{
    if (request->verb == HF_VERB_LIST_MARKS)
        list_marks(table, request, listing, now_us);
    else
        list_claims(table, request, listing, now_us);
}

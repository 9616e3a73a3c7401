/* SPDX-License-Identifier: MIT */
/* See names.h. */
#include "stores/kubernetes/record/names.h"

#include <stdlib.h>
#include <string.h>

#include "base/time/clock.h"
#include "stores/kubernetes/record/erased.h"

#define BYTES_MAX (2 * 1024 * 1024) /* beyond that, unused names are forgotten */

static void weigh(hf__record_store *store, hf__known_name *name)
{
    const hf__record *record = &name->record;

    store->bytes -= name->bytes;
    name->bytes = sizeof *name + (record->count + name->erased.count) * sizeof *record->claims +
                  record->mark.info.result_len + (record->envelope != NULL ? strlen(record->envelope) : 0);
    store->bytes += name->bytes;
}

static void name_free(hf__record_store *store, hf__known_name *name)
{
    store->bytes -= name->bytes;
    HASH_DEL(store->names, name);
    hf__record_finish(&name->record);
    hf__record_finish(&name->erased);
    hf__fair_mutex_finish(&name->attempts);
    hf__fair_mutex_finish(&name->gate);
    hf__fair_mutex_finish(&name->turn);
    free(name);
}

static hf__known_name *name_add(hf__record_store *store, const char *text, size_t len)
{
    hf__known_name *name = calloc(1, sizeof *name + len + 1);

    if (name == NULL)
        return NULL;
    memcpy(name->text, text, len);
    HASH_ADD_KEYPTR(hh, store->names, name->text, len, name);
    if (name->hh.tbl == NULL) {
        free(name);
        return NULL;
    }
    hf__fair_mutex_init(&name->attempts);
    hf__fair_mutex_init(&name->gate);
    hf__fair_mutex_init(&name->turn);
    weigh(store, name);
    return name;
}

hf__known_name *hf__known_name_find(const hf__record_store *store, const char *text, size_t len)
{
    hf__known_name *name;

    HASH_FIND(hh, store->names, text, len, name);
    return name;
}

hf__known_name *hf__known_name_enter(hf__record_store *store, const char *text, size_t len)
{
    hf__known_name *name;

    pthread_mutex_lock(&store->mutex);
    name = hf__known_name_find(store, text, len);
    if (name == NULL)
        name = name_add(store, text, len);
    if (name != NULL)
        name->users++;
    pthread_mutex_unlock(&store->mutex);
    return name;
}

void hf__known_name_leave(hf__record_store *store, hf__known_name *name)
{
    hf__known_name *next;

    pthread_mutex_lock(&store->mutex);
    name->users--;
    for (name = store->names; name != NULL && store->bytes > BYTES_MAX; name = next) {
        next = name->hh.next;
        if (name->users == 0 && name->waiters == NULL)
            name_free(store, name);
    }
    pthread_mutex_unlock(&store->mutex);
}

bool hf__known_name_recall(hf__record_store *store, hf__known_name *name, hf__record *record)
{
    bool found;

    pthread_mutex_lock(&store->mutex);
    found = name->record.envelope != NULL && name->record.time.date_us != 0 && hf__record_copy(record, &name->record);
    pthread_mutex_unlock(&store->mutex);
    return found;
}

/* Replies and the stream overtake each other. A reply to a later request is newer whatever its serial, which a missing
 * record lacks and a restore lowers. */
static bool is_newer(const hf__record *record, const hf__known_name *name)
{
    if (record->serial > name->record.serial || name->record.serial == 0)
        return true;
    return record->time.date_us != 0 && record->time.sent_us > name->arrived_us;
}

void hf__known_name_remember(hf__record_store *store, hf__known_name *name, hf__record *record)
{
    hf__server_time time;

    pthread_mutex_lock(&store->mutex);
    time = record->time.date_us != 0 ? record->time : name->record.time;
    hf__record_start_timers(record, &name->record, hf__now_us());
    if (is_newer(record, name)) {
        hf__erased_update(&name->erased, &name->record, record);
        if (hf__record_copy(&name->record, record))
            name->arrived_us = hf__now_us();
    }
    name->record.time = time;
    weigh(store, name);
    pthread_mutex_unlock(&store->mutex);
}

int hf__known_name_read(hf__record_store *store, hf__known_name *name, hf__record *record, hf__record_deadline deadline,
                        hf_error *err)
{
    int status;

    hf__record_finish(record);
    status = store->backend->get(&store->base, name->text, record, deadline, err);
    if (status == HF_OK)
        hf__known_name_remember(store, name, record);
    return status;
}

int hf__known_name_restore(hf__record_store *store, hf__known_name *name, const hf_id *waiter, hf__record *record,
                           const hf__moment *at)
{
    int restored;

    pthread_mutex_lock(&store->mutex);
    restored = hf__erased_restore(&name->erased, waiter, record, at);
    pthread_mutex_unlock(&store->mutex);
    return restored;
}

void hf__known_names_start_timers(hf__record_store *store, hf__record *record)
{
    static const hf__record unknown;
    hf__known_name         *name;

    pthread_mutex_lock(&store->mutex);
    name = hf__known_name_find(store, record->name, strlen(record->name));
    hf__record_start_timers(record, name != NULL ? &name->record : &unknown, hf__now_us());
    pthread_mutex_unlock(&store->mutex);
}

void hf__known_names_free(hf__record_store *store)
{
    hf__known_name *name, *next;

    HASH_ITER (hh, store->names, name, next)
        name_free(store, name);
}

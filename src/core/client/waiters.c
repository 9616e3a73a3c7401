/* SPDX-License-Identifier: MIT */
/* The hash tables of waiters, by name and by claim. */
#include "core/client/waiters.h"

#include <stdlib.h>
#include <string.h>
#include <utlist.h>

typedef struct hf__waiters_of_name {
    UT_hash_handle hh;
    hf__waiter    *list;
    hf__queue_view view;
    char           name[];
} hf__waiters_of_name;

static hf__waiters_of_name *find_or_add_name(hf__waiters *waiters, const char *name, size_t name_len)
{
    hf__waiters_of_name *of_name;

    HASH_FIND(hh, waiters->by_name, name, name_len, of_name);
    if (of_name != NULL)
        return of_name;
    of_name = calloc(1, sizeof *of_name + name_len + 1);
    if (of_name == NULL)
        return NULL;
    memcpy(of_name->name, name, name_len);
    HASH_ADD_KEYPTR(hh, waiters->by_name, of_name->name, name_len, of_name);
    if (of_name->hh.tbl != NULL)
        return of_name;
    free(of_name);
    return NULL;
}

static void drop_name_if_idle(hf__waiters *waiters, hf__waiters_of_name *of_name)
{
    if (of_name->list != NULL)
        return;
    HASH_DEL(waiters->by_name, of_name);
    free(of_name);
}

bool hf__waiters_add(hf__waiters *waiters, hf__waiter *waiter, const hf_claim *claim)
{
    hf__waiters_of_name *of_name = find_or_add_name(waiters, claim->name, claim->name_len);

    if (of_name == NULL)
        return false;
    waiter->claim = claim->id;
    HASH_ADD(hh, waiters->by_claim, claim, sizeof waiter->claim, waiter);
    if (waiter->hh.tbl == NULL) {
        drop_name_if_idle(waiters, of_name);
        return false;
    }
    waiter->of_name = of_name;
    DL_APPEND(of_name->list, waiter);
    return true;
}

void hf__waiters_remove(hf__waiters *waiters, hf__waiter *waiter)
{
    hf__waiters_of_name *of_name = waiter->of_name;

    if (of_name == NULL)
        return;
    waiter->of_name = NULL;
    HASH_DEL(waiters->by_claim, waiter);
    DL_DELETE(of_name->list, waiter);
    drop_name_if_idle(waiters, of_name);
}

hf__queue_view *hf__waiters_view(const hf__waiter *waiter)
{
    return waiter->of_name != NULL ? &waiter->of_name->view : NULL;
}

static void notify(hf__waiter *waiter)
{
    waiter->count++;
    waiter->wake(waiter);
}

void hf__waiters_unmute(hf__waiter *waiter)
{
    waiter->muted = false;
    notify(waiter);
}

static void notify_all_of(hf__waiters_of_name *of_name)
{
    hf__waiter *waiter;

    DL_FOREACH (of_name->list, waiter) {
        if (!waiter->muted)
            notify(waiter);
    }
}

void hf__waiters_post(hf__waiters *waiters, const char *name, size_t name_len)
{
    hf__waiters_of_name *of_name, *next;

    waiters->notifications++;
    if (name != NULL) {
        HASH_FIND(hh, waiters->by_name, name, name_len, of_name);
        if (of_name != NULL)
            notify_all_of(of_name);
        return;
    }
    HASH_ITER (hh, waiters->by_name, of_name, next)
        notify_all_of(of_name);
}

bool hf__waiters_post_claim(hf__waiters *waiters, const hf_id *claim)
{
    hf__waiter *waiter;

    waiters->notifications++;
    HASH_FIND(hh, waiters->by_claim, claim, sizeof *claim, waiter);
    if (waiter != NULL)
        notify(waiter);
    return waiter != NULL;
}

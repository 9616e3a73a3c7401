/* SPDX-License-Identifier: MIT */
/* See listing.h. */
#include "stores/shared/listing.h"

#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "base/error.h"
#include "base/name.h"
#include "stores/shared/queue_rule.h"

static hf__listed *add_item(hf__listing *listing, const char *name, size_t name_len)
{
    hf__listed *item = listing->failed ? NULL : calloc(1, sizeof *item + name_len + 1);

    listing->failed = item == NULL;
    if (item == NULL)
        return NULL;
    memcpy(item->name, name, name_len);
    item->name_len = name_len;
    DL_APPEND(listing->items, item);
    listing->count++;
    return item;
}

hf__listed *hf__listing_add_claim(hf__listing *listing, const hf_entry *entry, int64_t order)
{
    hf__listed *item = add_item(listing, entry->name, entry->name_len);

    if (item == NULL)
        return NULL;
    item->order = order;
    item->entry = *entry;
    item->entry.name = item->name;
    return item;
}

hf__listed *hf__listing_add_mark(hf__listing *listing, const hf_mark *mark)
{
    hf__listed *item = add_item(listing, mark->name, mark->name_len);

    if (item == NULL)
        return NULL;
    item->is_mark = true;
    item->mark = *mark;
    item->mark.name = item->name;
    return item;
}

void hf__listing_remove(hf__listing *listing, hf__listed *item)
{
    DL_DELETE(listing->items, item);
    listing->count--;
    free(item);
}

void hf__listing_clear(hf__listing *listing)
{
    hf__listed *item, *next;

    DL_FOREACH_SAFE (listing->items, item, next)
        free(item);
    *listing = (hf__listing){.stopped = listing->stopped};
}

static int compare(const hf__listed *a, const hf__listed *b)
{
    int by_name = hf__name_compare(a->name, a->name_len, b->name, b->name_len);

    if (by_name != 0 || a->is_mark)
        return by_name;
    if (a->order != b->order)
        return a->order < b->order ? -1 : 1;
    return strcmp(a->entry.claim, b->entry.claim);
}

/* Most servers return their rows in order, and sorting a million of them again would take a second. */
static bool is_sorted(const hf__listing *listing)
{
    for (const hf__listed *item = listing->items; item != NULL && item->next != NULL; item = item->next)
        if (compare(item, item->next) > 0)
            return false;
    return true;
}

void hf__listing_sort(hf__listing *listing)
{
    if (!is_sorted(listing))
        DL_SORT(listing->items, compare);
}

bool hf__listed_same_name(const hf__listed *a, const hf__listed *b)
{
    return hf__name_compare(a->name, a->name_len, b->name, b->name_len) == 0;
}

static bool begins_name(const hf__listing *listing, const hf__listed *item)
{
    return item == listing->items || !hf__listed_same_name(item->prev, item);
}

void hf__listing_find_holders(hf__listing *listing)
{
    hf__tally tally = {.holders = 0};

    hf__listing_sort(listing);
    for (hf__listed *item = listing->items; item != NULL; item = item->next) {
        hf_entry *entry = &item->entry;
        if (begins_name(listing, item))
            tally = (hf__tally){.holders = 0};
        entry->held = hf__tally_add(&tally, hf__demand_of(entry->kind, entry->mode, entry->limit, entry->weight)) == 0;
    }
}

static void report_items(hf__listing *listing, const hf_request *request)
{
    int64_t waiters = 0;

    for (hf__listed *item = listing->items; item != NULL && !listing->stopped; item = item->next) {
        if (item->is_mark) {
            listing->stopped = !request->list.each_mark(&item->mark, request->list.arg);
            continue;
        }
        if (begins_name(listing, item))
            waiters = 0;
        item->entry.place = item->entry.held ? 0 : ++waiters;
        listing->stopped = !request->list.each(&item->entry, request->list.arg);
    }
}

int hf__listing_deliver(hf__listing *listing, hf_request *request, int status)
{
    if (status == HF_OK && listing->failed)
        status = hf__fail(&request->err, HF_EEXHAUSTED, "out of memory after %zu entries of a listing", listing->count);
    if (status == HF_OK) {
        hf__listing_sort(listing);
        report_items(listing, request);
    }
    hf__listing_clear(listing);
    return status;
}

bool hf__listing_wants(const hf_request *request, const char *name, size_t len)
{
    return hf__name_has_prefix(name, len, request->list.prefix);
}

bool hf__listing_next_page(hf__listing *listing, hf_request *request, size_t examined)
{
    int64_t deadline_us = request->deadline_us;

    if (!listing->stopped && request->list.next_page != NULL)
        deadline_us = request->list.next_page(request->list.arg, (int64_t)examined);
    if (deadline_us == 0)
        listing->stopped = true;
    else
        request->deadline_us = deadline_us;
    return !listing->stopped;
}

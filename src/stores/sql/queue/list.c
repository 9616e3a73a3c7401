/* SPDX-License-Identifier: MIT */
/* See list.h. */
#include "stores/sql/queue/list.h"

#include "base/id.h"
#include "base/time/clock.h"
#include "stores/sql/queue/mark.h"

#define HOLDER_COLUMN HF__SQL_PLACE_COLUMNS
#define NAME_COLUMN (HF__SQL_LIST_COLUMNS - 1)

static hf_entry entry_of(const hf__place *place, const hf__sql_value *columns)
{
    hf_entry entry = {.name = columns[NAME_COLUMN].bytes,
                      .name_len = columns[NAME_COLUMN].len,
                      .kind = place->kind,
                      .mode = place->mode,
                      .weight = place->kind == HF_KIND_SEMAPHORE ? place->weight : 1,
                      .limit = place->kind == HF_KIND_SEMAPHORE ? place->capacity : 0,
                      .fence = place->ticket,
                      .detached = hf__sql_is_detached(place)};

    hf__sql_holder_read(&entry.holder, columns + HOLDER_COLUMN);
    hf__id_hex(&place->id, entry.claim);
    return entry;
}

bool hf__sql_list_claim(hf__listing *listing, const hf__sql_value *columns, int count)
{
    hf__place   place;
    hf_entry    entry;
    hf__listed *item;

    if (count < HF__SQL_LIST_COLUMNS)
        return true;
    hf__sql_place_read(&place, columns);
    entry = entry_of(&place, columns);
    item = hf__listing_add_claim(listing, &entry, place.ticket);
    if (item != NULL)
        item->expires_us = place.expires_us;
    return item != NULL;
}

bool hf__sql_list_mark(hf__listing *listing, const hf__sql_value *columns, int count)
{
    hf__stored_mark mark;

    return !hf__sql_mark_read(&mark, columns, count) || hf__listing_add_mark(listing, &mark.info) != NULL;
}

void hf__sql_list_complete(hf__listing *listing, int64_t now_us)
{
    for (hf__listed *item = listing->items; item != NULL; item = item->next)
        item->entry.holder.left_ms = hf__ms_until(item->expires_us, now_us);
    hf__listing_find_holders(listing);
}

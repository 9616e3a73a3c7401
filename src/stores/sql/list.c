/* SPDX-License-Identifier: MIT */
/* See list.h. */
#include "stores/sql/list.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/id.h"

#define HOLDER_COLUMN HF__SQL_PLACE_COLUMNS
#define NAME_COLUMN (HOLDER_COLUMN + HF__SQL_HOLDER_COLUMNS)

hf__sql_list *hf__sql_list_new(void)
{
    return calloc(1, sizeof(hf__sql_list));
}

void hf__sql_list_restart(void *arg)
{
    hf__sql_list *list = arg;

    for (size_t i = 0; i < list->count; i++)
        free(list->items[i].name);
    list->count = 0;
    list->failed = false;
}

bool hf__sql_list_row(void *arg, const hf__sql_value *columns, int count)
{
    hf__sql_list      *list = arg;
    hf__sql_list_item *item;

    if (count <= NAME_COLUMN)
        return true;
    if (list->count == list->capacity) {
        size_t             capacity = list->capacity > 0 ? 2 * list->capacity : 32;
        hf__sql_list_item *items = realloc(list->items, capacity * sizeof *items);
        list->failed = items == NULL;
        if (list->failed)
            return false;
        list->items = items;
        list->capacity = capacity;
    }
    item = &list->items[list->count];
    hf__sql_place_read(&item->place, columns);
    hf__sql_holder_read(&item->holder, columns + HOLDER_COLUMN);
    item->name_len = columns[NAME_COLUMN].len;
    item->name = malloc(item->name_len + 1);
    list->failed = item->name == NULL;
    if (list->failed)
        return false;
    memcpy(item->name, columns[NAME_COLUMN].bytes, item->name_len);
    item->name[item->name_len] = '\0';
    list->count++;
    return true;
}

int hf__sql_list_status(const hf__sql_list *list, hf_error *err)
{
    if (!list->failed)
        return HF_OK;
    return hf__fail(err, HF_EEXHAUSTED, "out of memory after %zu claims of the list", list->count);
}

static bool report_item(const hf__sql_list_item *item, int64_t position, int64_t now_us, const hf_request *request)
{
    const hf__place *place = &item->place;
    hf_entry         entry = {.name = item->name,
                              .name_len = item->name_len,
                              .kind = place->kind,
                              .mode = place->mode,
                              .held = position == 0,
                              .place = position,
                              .weight = place->kind == HF_KIND_SEMAPHORE ? place->weight : 1,
                              .limit = place->kind == HF_KIND_SEMAPHORE ? place->capacity : 0,
                              .fence = place->ticket,
                              .holder = item->holder,
                              .detached = hf__sql_is_detached(place)};

    entry.holder.left_ms = hf__ms_until(place->expires_us, now_us);
    hf__id_hex(&place->id, entry.claim);
    return request->each(&entry, request->each_arg);
}

static bool same_name(const hf__sql_list_item *a, const hf__sql_list_item *b)
{
    return a->name_len == b->name_len && memcmp(a->name, b->name, a->name_len) == 0;
}

void hf__sql_list_report(const hf__sql_list *list, hf_request *request)
{
    int64_t sum = 0, position = 0;

    for (size_t i = 0; i < list->count; i++) {
        const hf__sql_list_item *item = &list->items[i];
        if (i > 0 && !same_name(item, item - 1))
            sum = position = 0;
        if (item->place.gone)
            continue;
        sum += item->place.weight;
        if (sum > item->place.capacity)
            position++;
        if (!report_item(item, position, list->now_us, request))
            return;
    }
}

void hf__sql_list_free(hf__sql_list *list)
{
    if (list == NULL)
        return;
    for (size_t i = 0; i < list->count; i++)
        free(list->items[i].name);
    free(list->items);
    free(list);
}

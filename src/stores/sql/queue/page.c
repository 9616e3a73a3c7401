/* SPDX-License-Identifier: MIT */
/* See page.h. */
#include "stores/sql/queue/page.h"

#include "base/name.h"

static int compare(const hf__sql_bound *a, const hf__sql_bound *b)
{
    return hf__name_compare((const char *)a->bytes, a->len, (const char *)b->bytes, b->len);
}

static hf__sql_value value_of(const hf__sql_bound *bound)
{
    return HF__BYTES(bound->bytes, bound->len);
}

/* The lowest bound above all names with this prefix. */
static hf__sql_bound end_of(hf__sql_bound prefix)
{
    while (prefix.len > 0 && prefix.bytes[prefix.len - 1] == 0xff)
        prefix.len--;
    if (prefix.len > 0) {
        prefix.bytes[prefix.len - 1]++;
        return prefix;
    }
    memset(prefix.bytes, 0xff, sizeof prefix.bytes);
    prefix.len = sizeof prefix.bytes;
    return prefix;
}

void hf__sql_page_init(hf__sql_page *page, const hf_request *request)
{
    const char *prefix = request->list.prefix != NULL ? request->list.prefix : "";

    *page = (hf__sql_page){.from.len = strnlen(prefix, HF_NAME_MAX)};
    memcpy(page->from.bytes, prefix, page->from.len);
    page->to = page->end = end_of(page->from);
}

void hf__sql_page_bounds(const hf__sql_page *page, hf__sql_value args[HF__SQL_BOUNDS_ARGS])
{
    hf__sql_page_range(page, args);
    args[HF__SQL_RANGE_ARGS] = HF__NUMBER(HF__SQL_PAGE_ROWS - 1);
}

/* A row that would not bring the listing forward is ignored. */
bool hf__sql_page_end_at(void *arg, const hf__sql_value *columns, int count)
{
    hf__sql_page *page = arg;
    hf__sql_bound after = {.len = 0};

    if (count < 1 || columns[0].len == 0 || columns[0].len > HF_NAME_MAX)
        return false;
    memcpy(after.bytes, columns[0].bytes, columns[0].len);
    after.len = columns[0].len + 1;
    if (compare(&page->from, &after) < 0 && compare(&after, &page->end) < 0)
        page->to = after;
    return false;
}

void hf__sql_page_range(const hf__sql_page *page, hf__sql_value args[HF__SQL_RANGE_ARGS])
{
    args[0] = value_of(&page->from);
    args[1] = value_of(&page->to);
}

bool hf__sql_page_next(hf__sql_page *page, hf__listing *listing, hf_request *request)
{
    if (compare(&page->to, &page->end) == 0)
        return false;
    page->from = page->to;
    page->to = page->end;
    return hf__listing_next_page(listing, request, HF__SQL_PAGE_ROWS);
}

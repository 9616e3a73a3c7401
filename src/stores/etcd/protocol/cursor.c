/* SPDX-License-Identifier: MIT */
/* See cursor.h. */
#include "stores/etcd/protocol/cursor.h"

#include <sys/param.h>

#include "base/name.h"

#define MANY_KEYS (4 * HF__ETCD_PAGE_KEYS)
#define FEW_KEYS (HF__ETCD_PAGE_KEYS / 10)

static void set(hf__buffer *buffer, hf__bytes bytes)
{
    buffer->len = 0;
    hf__buffer_add(buffer, bytes.at, bytes.len);
}

static bool is_no_end(hf__bytes key)
{
    return key.len == 1 && key.at[0] == '\0';
}

static bool is_before_end(const hf__etcd_cursor *cursor)
{
    hf__bytes to = {cursor->to.bytes, cursor->to.len}, end = cursor->end;

    return !is_no_end(to) && (is_no_end(end) || hf__name_compare(to.at, to.len, end.at, end.len) < 0);
}

void hf__etcd_prefix_end(hf__buffer *end, hf__bytes prefix)
{
    while (prefix.len > 0 && (unsigned char)prefix.at[prefix.len - 1] == 0xff)
        prefix.len--;
    set(end, prefix.len > 0 ? prefix : (hf__bytes){"", 1});
    if (prefix.len > 0 && !end->failed)
        end->bytes[end->len - 1] = (char)((unsigned char)end->bytes[end->len - 1] + 1);
}

static void set_depth(hf__etcd_cursor *cursor, size_t depth)
{
    cursor->depth = MIN(depth, cursor->from.len);
    hf__etcd_prefix_end(&cursor->to, (hf__bytes){cursor->from.bytes, cursor->depth});
    if (!is_before_end(cursor))
        set(&cursor->to, cursor->end);
}

static size_t shared_bytes(hf__bytes a, hf__bytes b)
{
    size_t len = 0;

    while (len < a.len && len < b.len && a.at[len] == b.at[len])
        len++;
    return len;
}

static void continue_in_range(hf__etcd_cursor *cursor, const hf__etcd_page *page)
{
    set(&cursor->from, page->last);
    hf__buffer_add(&cursor->from, "", 1);
    if (page->count > MANY_KEYS) {
        set_depth(cursor, MAX(cursor->depth + 1, shared_bytes(page->first, page->last)));
        cursor->widened = false;
    }
}

/* The ranges widen by one byte at a time, and never twice in a row: the next prefix is probably as full as the last. */
static void leave_range(hf__etcd_cursor *cursor, const hf__etcd_page *page)
{
    set(&cursor->from, (hf__bytes){cursor->to.bytes, cursor->to.len});
    cursor->widened = page->count < FEW_KEYS && !cursor->widened;
    set_depth(cursor, cursor->from.len - cursor->widened);
}

bool hf__etcd_cursor_advance(hf__etcd_cursor *cursor, const hf__etcd_page *page)
{
    if (page->more)
        continue_in_range(cursor, page);
    else if (is_before_end(cursor))
        leave_range(cursor, page);
    else
        return false;
    return true;
}

void hf__etcd_cursor_init(hf__etcd_cursor *cursor, hf__bytes from, hf__bytes end)
{
    *cursor = (hf__etcd_cursor){.end = end};
    set(&cursor->from, from);
    set(&cursor->to, end);
}

void hf__etcd_cursor_finish(hf__etcd_cursor *cursor)
{
    hf__buffer_finish(&cursor->from);
    hf__buffer_finish(&cursor->to);
}

/* SPDX-License-Identifier: MIT */
/* The server passes over all keys of a range, whatever the limit. So no range includes unwanted reserved keys. */
#include "stores/etcd/admin/scan.h"

#include "stores/etcd/protocol/cursor.h"

typedef struct progress {
    hf__etcd_op         *op;
    const hf__etcd_scan *scan;
    hf__etcd_range       range;
    bool                 stopped;
} progress;

static hf__bytes bytes_of(const hf__buffer *buffer)
{
    return (hf__bytes){buffer->bytes, buffer->len};
}

/* Visits one page, and moves the cursor on. */
static int read_page(progress *p, hf__etcd_cursor *cursor, bool *more)
{
    hf__etcd_page page = {.more = false};
    hf__etcd_kv   kv;
    hf__bytes     reply;
    size_t        count = 0;
    int           status;

    if (cursor->from.failed || cursor->to.failed)
        return hf__etcd_no_memory(p->op);
    p->range.from = bytes_of(&cursor->from);
    p->range.to = bytes_of(&cursor->to);
    hf__etcd_get_range(&p->op->call.request, HF__THEN, &p->range);
    if ((status = hf__etcd_commit(p->op)) != HF_OK)
        return status;
    if (p->range.revision == 0 && !p->scan->keys_only)
        p->range.revision = hf__etcd_revision(p->op->call.reply);
    reply = hf__etcd_next_range(&p->op->call.reply);
    for (hf__bytes rest = reply; !p->stopped && hf__etcd_range_next(&rest, &kv); count++) {
        page.first = count == 0 ? kv.key : page.first;
        page.last = kv.key;
        p->stopped = !p->scan->each(&kv, p->scan->arg);
    }
    page.more = count > 0 && hf__etcd_range_has_more(reply);
    page.count = hf__etcd_range_count(reply);
    *more = hf__etcd_cursor_advance(cursor, &page);
    if (!p->stopped && p->scan->after_page != NULL)
        p->stopped = !p->scan->after_page(count, p->scan->arg);
    return HF_OK;
}

static int read_range(progress *p, hf__bytes from, hf__bytes to)
{
    hf__etcd_cursor cursor;
    bool            more = true;
    int             status = HF_OK;

    hf__etcd_cursor_init(&cursor, from, to);
    while (status == HF_OK && more && !p->stopped)
        status = read_page(p, &cursor, &more);
    hf__etcd_cursor_finish(&cursor);
    return status;
}

static int read_around(progress *p, hf__bytes prefix, hf__bytes reserved, hf__bytes end)
{
    hf__buffer after = {0};
    int        status = read_range(p, prefix, reserved);

    hf__etcd_prefix_end(&after, reserved);
    if (status == HF_OK)
        status = after.failed ? hf__etcd_no_memory(p->op) : read_range(p, bytes_of(&after), end);
    hf__buffer_finish(&after);
    return status;
}

int hf__etcd_scan_run(hf__etcd_op *op, const hf__etcd_scan *scan)
{
    progress     p = {.op = op,
                      .scan = scan,
                      .range = {.prefix = scan->prefix, .limit = HF__ETCD_PAGE_KEYS, .keys_only = scan->keys_only}};
    hf__etcd_key key;
    hf__bytes    prefix = hf__bytes_of(scan->prefix);
    hf__bytes    reserved = hf__bytes_of(hf__etcd_reserved_key(&key, op->etcd->config.folder)), rest = reserved;
    hf__buffer   end = {0};
    int          status;

    hf__etcd_prefix_end(&end, prefix);
    if (end.failed)
        status = hf__etcd_no_memory(op);
    else if (hf__bytes_skip(&rest, scan->prefix) && rest.len > 0)
        status = read_around(&p, prefix, reserved, bytes_of(&end));
    else
        status = read_range(&p, prefix, bytes_of(&end));
    hf__buffer_finish(&end);
    return status;
}

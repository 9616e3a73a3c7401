/* SPDX-License-Identifier: MIT */
/* See scan.h. */
#include "stores/etcd/admin/scan.h"

#define PAGE_KEYS 500

/* Sets the cursor to the lowest key after `last`, or after all reserved keys. */
static bool advance(hf__buffer *cursor, const char *folder, hf__bytes last, bool skip_reserved)
{
    cursor->len = 0;
    if (!skip_reserved)
        return hf__buffer_add(cursor, last.at, last.len) && hf__buffer_add(cursor, "", 1);
    if (hf__buffer_add(cursor, last.at, strlen(folder) + strlen(HF__ETCD_RESERVED)))
        cursor->bytes[cursor->len - 1]++;
    return !cursor->failed;
}

static int scan_pages(hf__etcd_op *op, const char *prefix, hf__buffer *cursor, hf__etcd_scan_fn *each, void *arg)
{
    const char    *folder = op->etcd->config.folder;
    bool           wants_reserved = hf__etcd_is_reserved(folder, hf__bytes_of(prefix)), skipped = false;
    hf__etcd_range range = {.prefix = prefix, .limit = PAGE_KEYS};

    for (;;) {
        hf__etcd_kv kv = {.created = 0};
        hf__bytes   page;
        int         status;

        hf__etcd_get_range(&op->call.request, HF__THEN, &range);
        if ((status = hf__etcd_commit(op)) != HF_OK)
            return status;
        if (range.revision == 0)
            range.revision = hf__etcd_revision(op->call.reply);
        page = hf__etcd_next_range(&op->call.reply);
        for (hf__bytes rest = page; hf__etcd_range_next(&rest, &kv);) {
            skipped = !wants_reserved && hf__etcd_is_reserved(folder, kv.key);
            if (!skipped && !each(&kv, arg))
                return HF_OK;
        }
        if (kv.created == 0 || !hf__etcd_range_has_more(page))
            return HF_OK;
        if (!advance(cursor, folder, kv.key, skipped))
            return hf__etcd_no_memory(op);
        range.from = (hf__bytes){cursor->bytes, cursor->len};
    }
}

int hf__etcd_scan(hf__etcd_op *op, const char *prefix, hf__etcd_scan_fn *each, void *arg)
{
    hf__buffer cursor = {0};
    int        status = scan_pages(op, prefix, &cursor, each, arg);

    hf__buffer_finish(&cursor);
    return status;
}

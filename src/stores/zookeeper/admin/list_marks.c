/* SPDX-License-Identifier: MIT */
/* The operation that lists marks. It reports them in drive(), as list.c does. */
#include <stdlib.h>
#include <string.h>

#include <utlist.h>

#include "stores/zookeeper/admin/admin.h"
#include "stores/zookeeper/protocol/path.h"
#include "stores/zookeeper/session/mark_scan.h"
#include "stores/zookeeper/session/sweep.h"

typedef struct listed_mark {
    struct listed_mark *next;
    hf_mark             info;
    char                name[];
} listed_mark;

typedef struct listing {
    hf__zk_scan  scan;
    listed_mark *marks;
    bool         met_expired;
} listing;

static void listing_free(void *state)
{
    listing     *self = state;
    listed_mark *mark, *next;

    LL_FOREACH_SAFE (self->marks, mark, next)
        free(mark);
    hf__zk_scan_finish(&self->scan);
    free(self);
}

/* Returns false when out of memory. */
static bool add_mark(listing *self, const hf__zk_scanned *entry)
{
    char         name[HF_NAME_MAX];
    size_t       len = hf__zk_name(entry->bucket_path, entry->path, name, sizeof name);
    listed_mark *mark;

    if (len == 0)
        return true;
    mark = calloc(1, sizeof *mark + len + 1);
    if (mark == NULL)
        return false;
    mark->info = entry->mark.info;
    mark->info.name = memcpy(mark->name, name, len);
    mark->info.name_len = len;
    LL_PREPEND(self->marks, mark);
    return true;
}

static void on_page(hf__zk_op *op)
{
    listing *self = op->state;

    for (size_t i = 0; i < self->scan.page_count; i++) {
        const hf__zk_scanned *entry = &self->scan.page[i];
        self->met_expired = self->met_expired || entry->state == HF__ZK_MARK_EXPIRED;
        if (entry->state == HF__ZK_MARK_LIVE && !add_mark(self, entry)) {
            hf__zk_op_fail(op, HF_EEXHAUSTED, "out of memory for a list of marks");
            return;
        }
    }
    hf__zk_scan_next(op);
}

static void on_complete(hf__zk_op *op)
{
    const listing *self = op->state;

    if (self->met_expired && op->request->name == NULL)
        hf__zk_sweep_start(op->zk);
    hf__zk_op_ready(op);
}

void hf__zk_list_marks_start(hf__zk_op *op)
{
    listing *self = calloc(1, sizeof *self);

    if (self == NULL) {
        hf__zk_op_fail(op, HF_EEXHAUSTED, "out of memory for a list of marks");
        return;
    }
    self->scan.on_page = on_page;
    self->scan.on_complete = on_complete;
    op->state = self;
    op->free_state = listing_free;
    hf__zk_scan_start(op, op->request->name, op->request->name_len);
}

static int by_name(const listed_mark *a, const listed_mark *b)
{
    return strcmp(a->name, b->name);
}

void hf__zk_list_marks_report(hf__zk_op *op, const hf_request *request)
{
    listing *self = op->state;

    LL_SORT(self->marks, by_name);
    for (const listed_mark *mark = self->marks; mark != NULL; mark = mark->next)
        if (!request->each_mark(&mark->info, request->each_arg))
            return;
}

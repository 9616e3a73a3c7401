/* SPDX-License-Identifier: MIT */
/*
 * The operation that lists marks. It collects the names of all buckets, and then reads the marks in the order of their
 * names. Each batch is a page. The driver sorts names and reports marks between two pages, without the mutex.
 */
#include <stdlib.h>
#include <sys/param.h>

#include "base/time/clock.h"
#include "stores/shared/listing.h"
#include "stores/shared/name_window.h"
#include "stores/zookeeper/admin/admin.h"
#include "stores/zookeeper/marks/mark_scan.h"
#include "stores/zookeeper/marks/sweep.h"
#include "stores/zookeeper/protocol/path.h"
#include "stores/zookeeper/session/call.h"

#define PAGE_NAMES 20000 /* a batch lists as many buckets as have about this many names */

typedef struct reading {
    hf__name_window window;
    hf__listing     listing;
    unsigned        listed;     /* buckets of this pass */
    size_t          per_bucket; /* names in the last bucket */
    size_t          fetched;    /* names of the window */
    size_t          examined;   /* in the last batch */
    bool            has_names;  /* the last batch has listed buckets */
    bool            met_expired;
    int64_t         offset_ms; /* the servers' clock minus the client's */
} reading;

static hf__zk_step on_clock_read, list_buckets, on_buckets_listed, fetch_marks, on_marks_fetched;

static void reading_free(void *state)
{
    reading *self = state;

    hf__listing_clear(&self->listing);
    hf__name_window_finish(&self->window);
    free(self);
}

static void fail_for_memory(hf__zk_op *op)
{
    hf__zk_op_fail(op, HF_EEXHAUSTED, "out of memory for a list of marks");
}

void hf__zk_list_marks_start(hf__zk_op *op)
{
    reading *self = calloc(1, sizeof *self);

    if (self == NULL) {
        fail_for_memory(op);
        return;
    }
    self->window.budget = HF__NAME_WINDOW_BYTES;
    op->state = self;
    op->free_state = reading_free;
    if (hf__zk_batch(op, 1, on_clock_read)) {
        hf__zk_read_clock(op);
        hf__zk_batch_sent(op);
    }
}

/* A user who may not write has only the local clock. */
static void on_clock_read(hf__zk_op *op)
{
    reading           *self = op->state;
    const hf__zk_call *clock = &op->calls[0];
    const hf_request  *request = op->request;

    if (hf__zk_scan_fail_if_lost(op))
        return;
    self->offset_ms =
        (clock->rc == ZOK ? clock->stat.mtime : hf__wall_us() / HF_US_PER_MS) - hf__now_us() / HF_US_PER_MS;
    if (clock->rc == ZNONODE)
        hf__zk_op_ready(op);
    else if (request->name == NULL)
        list_buckets(op);
    else if (hf__name_window_add(&self->window, request->name, request->name_len, 0))
        fetch_marks(op);
    else
        fail_for_memory(op);
}

static void list_buckets(hf__zk_op *op)
{
    reading *self = op->state;
    size_t   count = self->listed == 0 ? 1 : PAGE_NAMES / (self->per_bucket + 1) + 1;

    count = MIN(count, HF__ZK_BUCKETS - self->listed);
    if (!hf__zk_batch(op, count, on_buckets_listed))
        return;
    for (size_t i = 0; i < count; i++) {
        char *path = hf__zk_bucket_path(op->zk->config.buckets_dir, self->listed++);
        self->listing.failed |= path == NULL;
        if (path != NULL)
            hf__zk_children(op, path, NULL);
        free(path);
    }
    hf__zk_batch_sent(op);
}

static void on_buckets_listed(hf__zk_op *op)
{
    reading *self = op->state;

    if (hf__zk_scan_fail_if_lost(op))
        return;
    self->has_names = true;
    hf__zk_op_pause(op, self->listed < HF__ZK_BUCKETS ? list_buckets : fetch_marks);
}

static void fetch_marks(hf__zk_op *op)
{
    reading *self = op->state;
    size_t   count = MIN(self->window.count - self->fetched, HF__ZK_PAGE_MAX);

    if (!hf__zk_batch(op, count, on_marks_fetched))
        return;
    for (size_t i = 0; i < count && !self->listing.failed; i++) {
        const hf__window_name *name = self->window.names[self->fetched + i];
        char                  *path = hf__zk_mark_path(op->zk->config.buckets_dir, name->bytes, name->len);
        self->listing.failed = path == NULL;
        if (path != NULL)
            hf__zk_get(op, path, NULL);
        free(path);
    }
    hf__zk_batch_sent(op);
}

static void add_mark(reading *self, const hf__window_name *name, const hf__zk_call *get)
{
    hf__stored_mark mark;
    int             state = hf__zk_mark_from_reply(get, hf__now_us() / HF_US_PER_MS + self->offset_ms, &mark);

    self->met_expired = self->met_expired || state == HF__ZK_MARK_EXPIRED;
    if (state != HF__ZK_MARK_LIVE)
        return;
    mark.info.name = name->bytes;
    mark.info.name_len = name->len;
    hf__listing_add_mark(&self->listing, &mark.info);
}

static void on_marks_fetched(hf__zk_op *op)
{
    reading *self = op->state;

    if (hf__zk_scan_fail_if_lost(op))
        return;
    for (size_t i = 0; i < op->count; i++)
        add_mark(self, self->window.names[self->fetched++], &op->calls[i]);
    self->examined = op->count;
    if (self->fetched < self->window.count) {
        hf__zk_op_pause(op, fetch_marks);
    } else if (hf__name_window_advance(&self->window)) {
        self->fetched = self->listed = 0;
        hf__zk_op_pause(op, list_buckets);
    } else {
        if (self->met_expired && op->request->name == NULL)
            hf__zk_sweep_start(op->zk);
        hf__zk_op_ready(op);
    }
}

static bool add_name(reading *self, const hf_request *request, const char *child)
{
    char   name[HF_NAME_MAX], *path = hf__zk_join("", child);
    size_t len = path != NULL ? hf__zk_name("", path, name, sizeof name) : 0;
    bool   added = path != NULL;

    free(path);
    if (len > 0 && hf__listing_wants(request, name, len))
        added = hf__name_window_add(&self->window, name, len, 0);
    return added;
}

static void add_names(const hf__zk_op *op, const hf_request *request)
{
    reading *self = op->state;

    self->has_names = false;
    self->examined = 0;
    for (const hf__zk_call *call = op->calls; call < op->calls + op->count; call++) {
        for (size_t i = 0; i < call->count && !self->listing.failed; i++)
            self->listing.failed = !add_name(self, request, call->names[i]);
        self->per_bucket = call->count;
        self->examined += call->count;
    }
    if (self->listed == HF__ZK_BUCKETS)
        hf__name_window_sort(&self->window);
}

bool hf__zk_list_marks_report(hf__zk_op *op, hf_request *request)
{
    reading *self = op->state;

    if (self->has_names)
        add_names(op, request);
    request->status = hf__listing_deliver(&self->listing, request, HF_OK);
    return request->status == HF_OK && op->paused && hf__listing_next_page(&self->listing, request, self->examined);
}

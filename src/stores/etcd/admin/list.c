/* SPDX-License-Identifier: MIT */
/*
 * Lists claims and marks. The keys of claims are not in the order of their names, so all claims are read before the
 * first is reported. Marks are reported as they arrive: a scan reads their keys, and short ranges their values.
 */
#include <stdio.h>

#include "stores/etcd/admin/admin.h"
#include "stores/etcd/admin/scan.h"
#include "stores/etcd/session/overdue.h"
#include "stores/shared/listing.h"

#define RUN_KEYS_MAX 500

typedef struct reading {
    hf__etcd_op *op;
    hf_request  *request;
    const char  *prefix; /* the part of a key before the name */
    hf__listing  listing;

    /* A run is adjacent keys of marks. */
    hf__buffer runs;     /* for each run of the page, its first and its last key, each with a NUL */
    size_t     run_keys; /* in the last run; 0: it has ended */
    size_t     last_at;  /* the offset of that run's last key */
    int        status;
} reading;

static bool next_page(size_t count, void *arg)
{
    reading *r = arg;
    bool     more = hf__listing_next_page(&r->listing, r->request, count);

    r->op->call.deadline_us = r->request->deadline_us;
    return more;
}

/* The keys of the request's prefix begin with the result. */
static const char *scan_prefix(const reading *r, hf__etcd_key *key)
{
    snprintf(key->text, sizeof key->text, "%s%s", r->prefix,
             r->request->list.prefix != NULL ? r->request->list.prefix : "");
    return key->text;
}

/* Cuts the prefix off a key. Returns false if the rest is no name. */
static bool cut_prefix(const reading *r, hf__bytes *name)
{
    return hf__bytes_skip(name, r->prefix) && name->len > 0 && name->len <= HF_NAME_MAX;
}

/* Other libraries do not store their fences. */
static void add_claim(reading *r, hf__bytes name, const hf__etcd_entry *claim)
{
    const hf__etcd_value *value = &claim->value;
    hf_entry              entry = {.name = name.at,
                                   .name_len = name.len,
                                   .kind = value->kind != 0 ? value->kind : HF_KIND_MUTEX,
                                   .mode = value->mode,
                                   .weight = value->weight,
                                   .limit = value->limit,
                                   .holder = value->holder,
                                   .detached = value->state == HF__ETCD_DETACHED};

    if (value->kind != 0)
        entry.fence = value->fence != 0 ? value->fence : claim->modified;
    hf__id_hex(&value->id, entry.claim);
    if (!hf__etcd_is_overdue(r->op, value))
        hf__listing_add_claim(&r->listing, &entry, claim->created);
}

static bool on_claim(const hf__etcd_kv *kv, void *arg)
{
    reading       *r = arg;
    hf__etcd_entry claim;
    hf__bytes      name;

    if (hf__etcd_entry_read(&claim, kv, &name) && cut_prefix(r, &name))
        add_claim(r, name, &claim);
    return !r->listing.failed;
}

static int fetch_claims(reading *r, const char *name)
{
    int status = hf__etcd_fetch_queue(r->op, name);

    for (size_t i = 0; status == HF_OK && i < r->op->queue.count; i++)
        add_claim(r, hf__bytes_of(name), &r->op->queue.entries[i]);
    return status;
}

static int scan_claims(reading *r)
{
    hf__etcd_key  key;
    hf__etcd_scan scan = {.prefix = scan_prefix(r, &key), .each = on_claim, .after_page = next_page, .arg = r};

    return hf__etcd_is_reserved(r->prefix, hf__bytes_of(scan.prefix)) ? HF_OK : hf__etcd_scan_run(r->op, &scan);
}

int hf__etcd_list(hf__etcd_op *op, hf_request *request)
{
    reading r = {.op = op, .request = request, .prefix = op->etcd->config.folder};
    int     status = request->name != NULL ? fetch_claims(&r, request->name) : scan_claims(&r);

    hf__listing_find_holders(&r.listing);
    for (hf__listed *item = r.listing.items; item != NULL; item = item->next)
        if (!item->entry.held)
            item->entry.fence = 0; /* it is drawn on entering */
    return hf__listing_deliver(&r.listing, request, status);
}

static void add_mark(reading *r, const hf__etcd_kv *kv)
{
    hf__etcd_entry key = {.created = kv->created};
    hf__bytes      name = kv->key;
    hf_mark        mark;

    if (!hf__etcd_value_read(&key.value, kv->value) || !cut_prefix(r, &name) || hf__etcd_is_overdue(r->op, &key.value))
        return;
    hf__etcd_correct_times(r->op, &key.value);
    mark = hf__etcd_mark_of(&key.value).info;
    mark.name = name.at;
    mark.name_len = name.len;
    hf__listing_add_mark(&r->listing, &mark);
}

static int fetch_mark(hf__etcd_op *op, const char *name, reading *r)
{
    hf__etcd_key key;
    hf__etcd_kv  kv;
    int          status;

    hf__etcd_get(&op->call.request, HF__THEN, hf__etcd_mark_key(&key, op->etcd->config.folder, name));
    status = hf__etcd_commit(op);
    kv = hf__etcd_next_get(&op->call.reply);
    add_mark(r, &kv);
    return hf__listing_deliver(&r->listing, r->request, status);
}

static bool add_key(hf__buffer *runs, hf__bytes key)
{
    return hf__buffer_add(runs, key.at, key.len) && hf__buffer_add(runs, "", 1);
}

static bool on_mark_key(const hf__etcd_kv *kv, void *arg)
{
    reading  *r = arg;
    hf__bytes name = kv->key;

    if (!cut_prefix(r, &name) || memchr(name.at, '\0', name.len) != NULL) {
        r->run_keys = 0;
        return true;
    }
    if (r->run_keys++ % RUN_KEYS_MAX == 0) {
        add_key(&r->runs, kv->key);
        r->last_at = r->runs.len;
    }
    r->runs.len = r->last_at;
    return add_key(&r->runs, kv->key);
}

/* A key with its NUL is the lowest key after it. */
static int show_run(reading *r, const char *first, const char *last, size_t *count)
{
    hf__etcd_call *call = &r->op->call;
    hf__etcd_kv    kv;
    int            status;

    hf__etcd_get_range(&call->request, HF__THEN,
                       &(hf__etcd_range){.from = hf__bytes_of(first), .to = {last, strlen(last) + 1}});
    if ((status = hf__etcd_commit(r->op)) != HF_OK)
        return status;
    for (hf__bytes rest = hf__etcd_next_range(&call->reply); hf__etcd_range_next(&rest, &kv); ++*count)
        add_mark(r, &kv);
    return hf__listing_deliver(&r->listing, r->request, HF_OK);
}

static bool show_runs(size_t count, void *arg)
{
    reading *r = arg;

    for (size_t at = 0; r->status == HF_OK && next_page(count, r) && at < r->runs.len;) {
        const char *first = r->runs.bytes + at, *last = first + strlen(first) + 1;
        at += strlen(first) + 1 + strlen(last) + 1;
        count = 0;
        r->status = show_run(r, first, last, &count);
    }
    r->runs.len = r->run_keys = 0;
    return r->status == HF_OK && !r->listing.stopped;
}

static int scan_marks(reading *r)
{
    hf__etcd_key  key;
    hf__etcd_scan scan = {
        .prefix = scan_prefix(r, &key), .keys_only = true, .each = on_mark_key, .after_page = show_runs, .arg = r};
    int status = hf__etcd_scan_run(r->op, &scan);

    if (r->runs.failed)
        status = hf__etcd_no_memory(r->op);
    hf__buffer_finish(&r->runs);
    return status != HF_OK ? status : r->status;
}

int hf__etcd_list_marks(hf__etcd_op *op, hf_request *request)
{
    hf__etcd_key prefix;
    reading      r = {.op = op, .request = request, .prefix = hf__etcd_mark_key(&prefix, op->etcd->config.folder, "")};

    return request->name != NULL ? fetch_mark(op, request->name, &r) : scan_marks(&r);
}

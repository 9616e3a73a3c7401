/* SPDX-License-Identifier: MIT */
/* Refreshes fair queue entries: one batch per period, one command per lock. See fair_entries.h. */
#include "stores/redis/locks/fair_entries.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/time/clock.h"
#include "stores/redis/locks/locks.h"
#include "stores/redis/protocol/reply.h"
#include "stores/redis/protocol/resp.h"
#include "stores/redis/routing/routed_command.h"

#define CHUNK 128
#define PERIODS 3     /* refreshes per entry lifetime */
#define SUFFIX_MAX 21 /* a colon and a number */

struct hf__fair_entry {
    UT_hash_handle hh; /* keyed by id */
    hf_id          id;
    int64_t        until_us; /* one lease after the claim's last attempt */
    int            kind;
    char           member[HF__OWNER_TEXT + SUFFIX_MAX]; /* as the attempt's script stores it */
    size_t         name_len;
    char           name[]; /* the lock's key, with the URL's prefix */
};

/* The command for one lock in a refresh. */
typedef struct item {
    hf__routed_command routed;
    hf__refresh       *refresh;
    const hf__script  *script;
    size_t             from, len;
    hf__buffer         eval;
} item;

struct hf__refresh {
    hf__fair_entries *entries;
    hf__buffer        text;
    size_t            left; /* pending items; guarded by the mutex */
    bool              done;
    size_t            count;
    item              items[];
};

static int64_t period_us(const hf__fair_entries *entries)
{
    return entries->store->config.fair_wait_ms * HF_US_PER_MS / PERIODS;
}

static void write_member(hf__fair_entry *entry, const hf__redis *store, const hf_claim *claim)
{
    char *suffix = entry->member + HF__OWNER_TEXT - 1;

    hf__layout_owner(&store->base.env->client, claim, entry->member);
    if (claim->kind == HF_KIND_SEMAPHORE)
        snprintf(suffix, SUFFIX_MAX + 1, ":%" PRId64, claim->weight);
    else if (claim->kind == HF_KIND_RW && claim->mode == HF_MODE_EXCLUSIVE)
        snprintf(suffix, SUFFIX_MAX + 1, ":write");
}

static hf__fair_entry *entry_new(const hf__redis *store, const hf_claim *claim)
{
    hf__buffer      key = {.bytes = NULL};
    bool            ok = hf__redis_lock_key(store, claim, &key);
    hf__fair_entry *entry = ok ? malloc(sizeof *entry + key.len) : NULL;

    if (entry != NULL) {
        entry->id = claim->id;
        entry->kind = claim->kind;
        write_member(entry, store, claim);
        entry->name_len = key.len;
        memcpy(entry->name, key.bytes, key.len);
    }
    hf__buffer_finish(&key);
    return entry;
}

void hf__fair_entries_add(hf__fair_entries *entries, const hf_claim *claim)
{
    const hf__redis *store = entries->store;
    int64_t          now_us = hf__now_us();
    bool             first;
    hf__fair_entry  *entry;

    pthread_mutex_lock(&entries->mutex);
    HASH_FIND(hh, entries->table, &claim->id, sizeof claim->id, entry);
    if (entry == NULL) {
        entry = entry_new(store, claim);
        if (entry != NULL)
            HASH_ADD(hh, entries->table, id, sizeof entry->id, entry);
        if (entry != NULL && entry->hh.tbl == NULL) {
            free(entry);
            entry = NULL;
        }
    }
    if (entry != NULL)
        entry->until_us = hf__after_ms(now_us, claim->lease_ms);
    first = entry != NULL && entries->due_us == HF_NEVER_US;
    if (first)
        entries->due_us = now_us + period_us(entries);
    pthread_mutex_unlock(&entries->mutex);
    if (first)
        hf__event_loop_wake(store->loop, &entries->source);
}

void hf__fair_entries_remove(hf__fair_entries *entries, const hf_id *claim)
{
    hf__fair_entry *entry;

    pthread_mutex_lock(&entries->mutex);
    HASH_FIND(hh, entries->table, claim, sizeof *claim, entry);
    if (entry != NULL)
        HASH_DEL(entries->table, entry);
    pthread_mutex_unlock(&entries->mutex);
    free(entry);
}

/* ---- refreshing ---- */

static void refresh_free(hf__refresh *refresh)
{
    if (refresh == NULL)
        return;
    for (size_t i = 0; i < refresh->count; i++) {
        hf__routed_finish(&refresh->items[i].routed);
        hf__buffer_finish(&refresh->items[i].eval);
    }
    hf__buffer_finish(&refresh->text);
    free(refresh);
}

static void item_done(hf__command *command, redisReply *reply, const hf_error *err);

static void item_command(item *it, const char *text, size_t len)
{
    const hf__redis *store = it->refresh->entries->store;

    it->routed.command = (hf__command){.text = text,
                                       .len = len,
                                       .deadline_us = hf__after_ms(hf__now_us(), store->config.server_timeout_ms),
                                       .done = item_done,
                                       .owner = it};
}

static bool resend_item(item *it)
{
    hf__buffer own = {.bytes = it->refresh->text.bytes + it->from, .len = it->len};

    if (it->eval.len > 0)
        return false;
    hf__resp_eval(&it->eval, &own, it->script);
    if (it->eval.failed)
        return false;
    item_command(it, it->eval.bytes, it->eval.len);
    hf__routed_send(&it->routed, NULL, false);
    return true;
}

/* Failures are ignored. The next period retries before the entry expires. */
static void item_done(hf__command *command, redisReply *reply, const hf_error *err)
{
    item             *it = command->owner;
    hf__refresh      *refresh = it->refresh;
    hf__fair_entries *entries = refresh->entries;
    bool              last;

    if (hf__reply_is_noscript(reply) && resend_item(it)) {
        freeReplyObject(reply);
        return;
    }
    if (hf__routed_retry(&it->routed, reply, err))
        return;
    if (reply != NULL)
        freeReplyObject(reply);
    pthread_mutex_lock(&entries->mutex);
    last = --refresh->left == 0;
    if (last)
        entries->in_flight = NULL;
    pthread_mutex_unlock(&entries->mutex);
    if (last)
        refresh_free(refresh);
}

static int by_lock(hf__fair_entry *a, hf__fair_entry *b)
{
    size_t min = a->name_len < b->name_len ? a->name_len : b->name_len;
    int    order = memcmp(a->name, b->name, min);

    if (a->kind != b->kind)
        return a->kind - b->kind;
    return order != 0 ? order : (a->name_len > b->name_len) - (a->name_len < b->name_len);
}

static void begin_entries(item *it, const hf__redis_config *config, const hf__fair_entry *entry, size_t count)
{
    hf__buffer *text = &it->refresh->text;

    it->script = &hf__script_fair_entries;
    hf__resp_script(text, it->script, 3, 2 + count);
    hf__resp_prefix(text, HF__QUEUE, entry->name, entry->name_len);
    hf__resp_prefix(text, HF__SCORES, entry->name, entry->name_len);
    hf__resp_bytes(text, entry->name, entry->name_len);
    hf__resp_number(text, config->fair_wait_ms);
    hf__resp_text(text, config->cluster ? "+" : "");
}

static void begin_places(item *it, const hf__redis_config *config, const hf__fair_entry *entry, size_t count)
{
    hf__buffer *text = &it->refresh->text;
    bool        is_semaphore = entry->kind == HF_KIND_SEMAPHORE;

    it->script = &hf__script_fair_places;
    hf__resp_script(text, it->script, 2, 1 + count);
    hf__resp_prefix(text, is_semaphore ? HF__SCORES : HF__WAKE, entry->name, entry->name_len);
    hf__resp_prefix(text, is_semaphore ? HF__WAKE : HF__SCORES, entry->name, entry->name_len);
    hf__resp_number(text, config->fair_wait_ms);
}

/* Adds a command for `count` consecutive entries of the same lock. The caller holds the mutex. */
static void add_item(hf__refresh *refresh, hf__fair_entry *entry, size_t count)
{
    hf__redis *store = refresh->entries->store;
    item      *it = &refresh->items[refresh->count++];

    it->refresh = refresh;
    hf__routed_init(&it->routed, store->router, entry->name, entry->name_len);
    it->from = refresh->text.len;
    if (entry->kind == HF_KIND_MUTEX)
        begin_entries(it, &store->config, entry, count);
    else
        begin_places(it, &store->config, entry, count);
    for (; count > 0; count--, entry = entry->hh.next)
        hf__resp_text(&refresh->text, entry->member);
    it->len = refresh->text.len - it->from;
}

static void drop_expired(hf__fair_entries *entries, int64_t now_us)
{
    hf__fair_entry *entry, *next;

    HASH_ITER (hh, entries->table, entry, next) {
        if (entry->until_us > now_us)
            continue;
        HASH_DEL(entries->table, entry);
        free(entry);
    }
}

/* Returns NULL if there is nothing to refresh or memory runs out. The caller holds the mutex. */
static hf__refresh *refresh_new(hf__fair_entries *entries)
{
    hf__refresh *refresh = calloc(1, sizeof *refresh + HASH_COUNT(entries->table) * sizeof refresh->items[0]);

    if (refresh == NULL)
        return NULL;
    refresh->entries = entries;
    HASH_SORT(entries->table, by_lock);
    for (hf__fair_entry *entry = entries->table; entry != NULL;) {
        hf__fair_entry *first = entry;
        size_t          count = 0;
        for (; entry != NULL && by_lock(entry, first) == 0; entry = entry->hh.next)
            count++;
        add_item(refresh, first, count);
    }
    refresh->left = refresh->count;
    if (refresh->count > 0 && !refresh->text.failed)
        return refresh;
    refresh_free(refresh);
    return NULL;
}

/* Consecutive items for the same node share a write. The refresh may be gone once its last command is submitted. */
static void send_refresh(hf__refresh *refresh)
{
    size_t       count = refresh->count, used = 0;
    hf__command *chunk[CHUNK];

    for (size_t i = 0; i < count; i++)
        item_command(&refresh->items[i], refresh->text.bytes + refresh->items[i].from, refresh->items[i].len);
    for (size_t i = 0; i < count; i++) {
        hf__node *node = refresh->items[i].routed.node;
        chunk[used++] = &refresh->items[i].routed.command;
        if (used < CHUNK && i + 1 < count && refresh->items[i + 1].routed.node == node)
            continue;
        hf__multiplexer_submit_all(node->mux, chunk, used, false);
        used = 0;
    }
}

static int64_t refresh_step(void *arg, struct pollfd *poll)
{
    hf__fair_entries *entries = arg;
    int64_t           now_us = hf__now_us(), due_us;
    hf__refresh      *refresh = NULL;

    poll->fd = -1;
    pthread_mutex_lock(&entries->mutex);
    if (entries->due_us <= now_us) {
        drop_expired(entries, now_us);
        entries->due_us = entries->table != NULL ? now_us + period_us(entries) : HF_NEVER_US;
        if (entries->in_flight == NULL && entries->table != NULL)
            refresh = entries->in_flight = refresh_new(entries);
    }
    due_us = entries->due_us;
    pthread_mutex_unlock(&entries->mutex);
    if (refresh != NULL)
        send_refresh(refresh);
    return due_us;
}

void hf__fair_entries_open(hf__fair_entries *entries, hf__redis *store)
{
    pthread_mutex_init(&entries->mutex, NULL);
    entries->store = store;
    entries->due_us = HF_NEVER_US;
    entries->source = (hf__event_source){.step = refresh_step, .arg = entries};
    hf__event_loop_add(store->loop, &entries->source);
}

void hf__fair_entries_stop(hf__fair_entries *entries)
{
    hf__event_loop_remove(entries->store->loop, &entries->source);
}

void hf__fair_entries_close(hf__fair_entries *entries)
{
    hf__fair_entry *entry, *next;

    HASH_ITER (hh, entries->table, entry, next) {
        HASH_DEL(entries->table, entry);
        free(entry);
    }
    pthread_mutex_destroy(&entries->mutex);
}

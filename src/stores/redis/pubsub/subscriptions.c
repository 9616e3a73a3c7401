/* SPDX-License-Identifier: MIT */
/* The table of channels and their watchers. See subscriptions.h. */
#include "stores/redis/pubsub/subscriptions.h"

#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "base/time/clock.h"

/* ---- channels ---- */

static void *copy(const void *bytes, size_t len)
{
    char *text = malloc(len + 1);

    if (text == NULL)
        return NULL;
    memcpy(text, bytes, len);
    text[len] = '\0';
    return text;
}

static void subscription_free(hf__subscription *sub)
{
    free(sub->text);
    free(sub->name);
    free(sub);
}

static hf__subscription *subscription_new(hf__subscriptions *subs, const hf__channel_spec *spec, const hf_claim *claim)
{
    hf__subscription *sub = calloc(1, sizeof *sub);

    if (sub == NULL)
        return NULL;
    sub->text = copy(spec->text, spec->len);
    sub->name = copy(claim->name, claim->name_len);
    sub->len = spec->len;
    sub->name_len = claim->name_len;
    sub->fair = spec->fair;
    sub->sharded = spec->sharded;
    if (sub->text != NULL && sub->name != NULL) {
        HASH_ADD_KEYPTR(hh, subs->channels, sub->text, sub->len, sub);
        if (sub->hh.tbl != NULL)
            return sub;
    }
    subscription_free(sub);
    return NULL;
}

static void set_todo(hf__subscriptions *subs, hf__subscription *sub, bool todo)
{
    if (todo && !sub->todo)
        DL_APPEND2(subs->todo, sub, todo_prev, todo_next);
    if (!todo && sub->todo)
        DL_DELETE2(subs->todo, sub, todo_prev, todo_next);
    sub->todo = todo;
}

static void set_idle(hf__subscriptions *subs, hf__subscription *sub, bool idle)
{
    if (idle && !sub->idle)
        DL_APPEND2(subs->idle, sub, idle_prev, idle_next);
    if (!idle && sub->idle)
        DL_DELETE2(subs->idle, sub, idle_prev, idle_next);
    sub->idle = idle;
}

static void set_denied(hf__subscriptions *subs, hf__subscription *sub, bool denied)
{
    if (denied != sub->denied)
        subs->denied += denied ? 1 : (size_t)-1;
    sub->denied = denied;
}

/* Frees a subscription that has no watchers, is not subscribed and has no command in flight. */
static void drop_if_unused(hf__subscriptions *subs, hf__subscription *sub)
{
    if (sub->watcher_count > 0 || sub->requested || sub->pending_replies > 0)
        return;
    set_todo(subs, sub, false);
    set_idle(subs, sub, false);
    set_denied(subs, sub, false);
    if (sub == &subs->own)
        return;
    HASH_DEL(subs->channels, sub);
    subscription_free(sub);
}

static void add_interest(hf__subscriptions *subs, hf__subscription *sub)
{
    sub->watcher_count++;
    set_idle(subs, sub, false);
    set_todo(subs, sub, !sub->requested && !sub->denied);
}

static void drop_interest(hf__subscriptions *subs, hf__subscription *sub, int64_t now_us)
{
    if (--sub->watcher_count > 0)
        return;
    set_todo(subs, sub, false);
    sub->idle_us = now_us;
    set_idle(subs, sub, sub->requested);
    drop_if_unused(subs, sub);
}

/* ---- watchers ---- */

static hf__watcher *find_watcher(const hf__subscriptions *subs, const hf_id *id)
{
    hf__watcher *watcher;

    HASH_FIND(hh, subs->watchers, id, sizeof *id, watcher);
    return watcher;
}

static hf__watcher *watcher_new(hf__subscriptions *subs, const hf_id *id)
{
    hf__watcher *watcher = calloc(1, sizeof *watcher);

    if (watcher == NULL)
        return NULL;
    watcher->id = *id;
    watcher->dozes = true;
    HASH_ADD(hh, subs->watchers, id, sizeof watcher->id, watcher);
    if (watcher->hh.tbl == NULL) {
        free(watcher);
        return NULL;
    }
    add_interest(subs, &subs->own);
    return watcher;
}

static void set_dozes(hf__subscriptions *subs, hf__watcher *watcher, bool dozes)
{
    if (watcher->dozes != dozes)
        subs->async_watchers += dozes ? (size_t)-1 : 1;
    watcher->dozes = dozes;
}

static void leave_subscription(hf__subscriptions *subs, hf__watcher *watcher, int64_t now_us)
{
    hf__subscription *sub = watcher->sub;

    if (sub == NULL)
        return;
    watcher->sub = NULL;
    DL_DELETE(sub->watchers, watcher);
    drop_interest(subs, sub, now_us);
}

static void join_subscription(hf__subscriptions *subs, hf__watcher *watcher, const hf__channel_spec *spec,
                              const hf_claim *claim)
{
    hf__subscription *sub;

    if (spec->text == NULL)
        return;
    sub = hf__subscriptions_find(subs, spec->text, spec->len);
    if (sub == NULL)
        sub = subscription_new(subs, spec, claim);
    if (sub == NULL)
        return;
    if (sub->name_len != claim->name_len || memcmp(sub->name, claim->name, sub->name_len) != 0)
        sub->many_names = true;
    watcher->sub = sub;
    DL_APPEND(sub->watchers, watcher);
    add_interest(subs, sub);
}

static bool has_channel(const hf__watcher *watcher, const hf__channel_spec *spec)
{
    const hf__subscription *sub = watcher->sub;

    if (sub == NULL || spec->text == NULL)
        return sub == NULL && spec->text == NULL;
    return sub->len == spec->len && memcmp(sub->text, spec->text, sub->len) == 0;
}

/* An unconfirmed channel needs no retry now, because its confirmation will wake all its watchers. */
static bool has_missed(const hf__subscription *sub, int64_t seen)
{
    return sub != NULL && (sub->confirmed_at > seen || sub->message_at > seen);
}

bool hf__subscriptions_watch(hf__subscriptions *subs, const hf_claim *claim, int64_t seen, bool dozes,
                             const hf__channel_spec *spec)
{
    hf__watcher *watcher = find_watcher(subs, &claim->id);

    if (watcher == NULL)
        watcher = watcher_new(subs, &claim->id);
    if (watcher == NULL)
        return false;
    set_dozes(subs, watcher, dozes);
    watcher->slot = spec->slot;
    if (!has_channel(watcher, spec)) {
        leave_subscription(subs, watcher, hf__now_us());
        join_subscription(subs, watcher, spec, claim);
    }
    if (seen < subs->base || seen > subs->events) /* `seen` comes from another node */
        return true;
    return has_missed(&subs->own, seen) || has_missed(watcher->sub, seen) || subs->unavailable_at > seen;
}

void hf__subscriptions_unwatch(hf__subscriptions *subs, const hf_id *claim, int64_t now_us)
{
    hf__watcher *watcher = find_watcher(subs, claim);

    if (watcher == NULL)
        return;
    set_dozes(subs, watcher, true);
    leave_subscription(subs, watcher, now_us);
    drop_interest(subs, &subs->own, now_us);
    HASH_DEL(subs->watchers, watcher);
    free(watcher);
}

/* ---- commands ---- */

static void note_sent(hf__subscriptions *subs, hf__subscription *sub, bool subscribe)
{
    sub->requested = subscribe;
    sub->confirmed_at = 0;
    sub->pending_replies++;
    subs->in_flight++;
}

hf__subscription *hf__subscriptions_next_command(hf__subscriptions *subs, int64_t now_us, bool leave_only)
{
    hf__subscription *sub = leave_only ? NULL : subs->todo;

    if (sub != NULL) {
        set_todo(subs, sub, false);
        note_sent(subs, sub, true);
        return sub;
    }
    sub = subs->idle;
    if (sub == NULL || hf__after_ms(sub->idle_us, HF__LINGER_MS) > now_us)
        return NULL;
    set_idle(subs, sub, false);
    note_sent(subs, sub, false);
    return sub;
}

bool hf__subscriptions_on_reply(hf__subscriptions *subs, hf__subscription *sub)
{
    subs->in_flight--;
    if (--sub->pending_replies > 0)
        return false;
    if (sub->requested) {
        sub->confirmed_at = ++subs->events;
        return true;
    }
    drop_if_unused(subs, sub);
    return false;
}

void hf__subscriptions_add_pending(hf__subscriptions *subs, hf__subscription *sub)
{
    sub->pending_replies++;
    subs->in_flight++;
}

void hf__subscriptions_ended(hf__subscriptions *subs, hf__subscription *sub)
{
    if (sub->pending_replies > 0) /* a command in flight will decide */
        return;
    sub->requested = false;
    sub->confirmed_at = 0;
    set_idle(subs, sub, false);
    set_todo(subs, sub, sub->watcher_count > 0);
    drop_if_unused(subs, sub);
}

/* If a later command for the channel is in flight, its reply decides. */
void hf__subscriptions_denied(hf__subscriptions *subs, hf__subscription *sub)
{
    subs->in_flight--;
    if (--sub->pending_replies > 0)
        return;
    sub->requested = false;
    set_idle(subs, sub, false);
    set_denied(subs, sub, true);
    drop_if_unused(subs, sub);
}

static void subscription_lost(hf__subscriptions *subs, hf__subscription *sub)
{
    sub->requested = false;
    sub->pending_replies = 0;
    sub->confirmed_at = 0;
    set_denied(subs, sub, false);
    set_idle(subs, sub, false);
    set_todo(subs, sub, sub->watcher_count > 0);
    drop_if_unused(subs, sub);
}

void hf__subscriptions_lost(hf__subscriptions *subs)
{
    hf__subscription *sub, *next;

    subscription_lost(subs, &subs->own);
    HASH_ITER (hh, subs->channels, sub, next)
        subscription_lost(subs, sub);
    subs->in_flight = 0;
}

static void subscription_retry(hf__subscriptions *subs, hf__subscription *sub)
{
    if (!sub->denied)
        return;
    set_denied(subs, sub, false);
    set_todo(subs, sub, sub->watcher_count > 0 && !sub->requested);
}

void hf__subscriptions_retry(hf__subscriptions *subs)
{
    hf__subscription *sub, *next;

    subscription_retry(subs, &subs->own);
    HASH_ITER (hh, subs->channels, sub, next)
        subscription_retry(subs, sub);
}

void hf__subscriptions_unavailable(hf__subscriptions *subs)
{
    subs->unavailable_at = ++subs->events;
}

/* ---- queries ---- */

bool hf__subscriptions_all_confirmed(const hf__subscriptions *subs)
{
    return subs->own.confirmed_at != 0 && subs->todo == NULL && subs->in_flight == 0 && subs->denied == 0;
}

/* All watchers share the own channel, so it is the last to become idle. */
static int64_t idle_deadline_us(const hf__subscriptions *subs)
{
    return hf__after_ms(subs->own.idle_us, HF__LINGER_MS);
}

bool hf__subscriptions_idle(const hf__subscriptions *subs, int64_t now_us)
{
    return subs->watchers == NULL && idle_deadline_us(subs) <= now_us;
}

int64_t hf__subscriptions_due_us(const hf__subscriptions *subs)
{
    if (subs->watchers == NULL)
        return idle_deadline_us(subs);
    return subs->idle == NULL ? HF_NEVER_US : hf__after_ms(subs->idle->idle_us, HF__LINGER_MS);
}

hf__subscription *hf__subscriptions_find(hf__subscriptions *subs, const char *text, size_t len)
{
    hf__subscription *sub;

    if (subs->own.len == len && memcmp(subs->own.text, text, len) == 0)
        return &subs->own;
    HASH_FIND(hh, subs->channels, text, len, sub);
    return sub;
}

hf_id *hf__subscriptions_claims(const hf__subscriptions *subs, const hf__subscription *sub, size_t *count)
{
    bool   own = sub == &subs->own;
    hf_id *claims = sub->watcher_count > 0 ? calloc(sub->watcher_count, sizeof *claims) : NULL;
    size_t n = 0;

    *count = sub->watcher_count;
    if (claims == NULL)
        return NULL;
    for (hf__watcher *w = own ? subs->watchers : sub->watchers; w != NULL; w = own ? w->hh.next : w->next)
        claims[n++] = w->id;
    return claims;
}

hf_id *hf__subscriptions_claims_in_slots(const hf__subscriptions *subs, const uint8_t *slots, size_t *count)
{
    size_t all = HASH_COUNT(subs->watchers);
    hf_id *claims = all > 0 ? calloc(all, sizeof *claims) : NULL;

    *count = claims == NULL ? all : 0;
    for (hf__watcher *w = subs->watchers; claims != NULL && w != NULL; w = w->hh.next)
        if ((slots[w->slot / 8] >> w->slot % 8 & 1) != 0)
            claims[(*count)++] = w->id;
    return claims;
}

/* ---- setup and cleanup ---- */

bool hf__subscriptions_init(hf__subscriptions *subs, const char *own, size_t len)
{
    memset(subs, 0, sizeof *subs);
    subs->own.text = copy(own, len);
    subs->own.len = len;
    return subs->own.text != NULL;
}

void hf__subscriptions_finish(hf__subscriptions *subs)
{
    hf__watcher *watcher, *next;
    int64_t      now_us = hf__now_us();

    HASH_ITER (hh, subs->watchers, watcher, next)
        hf__subscriptions_unwatch(subs, &watcher->id, now_us);
    hf__subscriptions_lost(subs);
    free(subs->own.text);
    memset(subs, 0, sizeof *subs);
}

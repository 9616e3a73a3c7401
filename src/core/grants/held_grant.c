/* SPDX-License-Identifier: MIT */
/* The table of held grants, with their levels, deadlines and renewal times. */
#include "core/grants/held_grant.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/assert.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "core/client/callbacks.h"
#include "core/client/client.h"
#include "core/client/local_queue.h"
#include "core/client/lock.h"
#include "core/client/once.h"
#include "core/client/schedule.h"
#include "core/values/stats.h"

/* The allowance for clock drift is 1 % plus 2 ms, as in the Redlock algorithm. */
#define DRIFT_DIVISOR 100
#define DRIFT_FIXED_MS 2
#define RETRY_DIVISOR 30 /* an unanswered renewal is retried after this fraction of the lease */
#define RETRY_MIN_MS 20
#define RETRY_MAX_MS 1000
#define MARK_RETRIES 10 /* with their pauses, they outlast the lease of a writer that has died */

static size_t make_key(char *key, uint64_t owner, const char *name, size_t name_len)
{
    memcpy(key, &owner, sizeof owner);
    memcpy(key + sizeof owner, name, name_len);
    return sizeof owner + name_len;
}

/* Returns false if out of memory. */
static bool copy_terms(hf__held_grant *held, const hf_once_terms *terms, const char *note)
{
    held->once = hf__once_new(terms, note);
    if (held->once == NULL)
        return false;
    held->claim.once = &held->once->terms;
    return true;
}

static hf__held_grant *claim_new(const hf_lock *lock, uint64_t owner, const char *name, size_t name_len,
                                 const hf_once_terms *terms, const char *note)
{
    size_t          size = sizeof(hf__held_grant) + sizeof owner + name_len + 1;
    hf__held_grant *held = malloc(size + 1); /* + 1 keeps the compiler from using the slower calloc() */

    if (held == NULL)
        return NULL;
    memset(held, 0, size);
    if (!hf__client_new_id(lock->client, &held->claim.id) || !hf__schedule_reserve_retry(lock->client) ||
        (terms != NULL && !copy_terms(held, terms, note))) {
        free(held);
        return NULL;
    }
    held->key_len = make_key(held->key, owner, name, name_len);
    held->client = lock->client;
    held->hold_until_us = HF_NEVER_US;
    held->refs = 1;
    held->claim.name = held->key + sizeof owner;
    held->claim.name_len = name_len;
    held->claim.note = terms != NULL ? held->once->note : note;
    held->claim.kind = lock->kind;
    held->claim.mode = lock->mode;
    held->claim.fair = lock->fair;
    held->claim.limit = lock->limit;
    held->claim.weight = lock->weight;
    held->claim.lease_ms = hf__lock_lease_ms(lock);
    return held;
}

hf__held_grant *hf__held_grant_new(hf_lock *lock, uint64_t owner, hf__thread *thread)
{
    const hf_once_terms *terms = lock->once && lock->extension == NULL ? &lock->terms : NULL;
    hf__held_grant      *held = claim_new(lock, owner, lock->name, lock->name_len, terms, lock->note);

    if (held == NULL)
        return NULL;
    held->thread = hf__thread_ref(thread);
    held->min_hold_ms = lock->min_hold_ms;
    held->fixed = lock->lease_ms > 0;
    held->levels.lock = lock;
    return held;
}

hf__held_grant *hf__held_grant_new_derived(hf_lock *lock, const char *name, const hf_once_terms *terms,
                                           const char *note)
{
    hf__held_grant *held = claim_new(lock, lock->number, name, strlen(name), terms, note);

    if (held != NULL)
        held->derived = true;
    return held;
}

hf__held_grant *hf__held_grant_ref(hf__held_grant *held)
{
    held->refs++;
    return held;
}

void hf__held_grant_unref(hf__held_grant *held)
{
    HF_ASSERT(held->refs > 0, "each reference to a grant is dropped once");
    if (--held->refs > 0)
        return;
    HF_ASSERT(held->state != HF__GRANT_HELD && held->deadline_timer.position == 0 && held->retry_timer.position == 0,
              "a grant has ended and has no timer when it is freed");
    for (hf__levels *levels = held->levels.next; levels != NULL;) {
        hf__levels *next = levels->next;
        free(levels);
        levels = next;
    }
    if (held->once != NULL && held->once->follower != NULL)
        hf__held_grant_unref(held->once->follower);
    hf__once_free(held->once);
    hf__thread_unref(held->thread);
    free(held);
}

hf__held_grant *hf__held_grant_find(hf_client *client, uint64_t owner, const char *name, size_t name_len)
{
    char            key[sizeof owner + HF_NAME_MAX];
    size_t          key_len = make_key(key, owner, name, name_len);
    hf__held_grant *held;

    HASH_FIND(hh, client->grants, key, key_len, held);
    return held;
}

int64_t hf__held_grant_deadline(const hf__held_grant *held, int64_t lease_ms, int64_t sent_us)
{
    int64_t drift_ms = hf__client_can(held->client, HF_CAP_SAME_CLOCK) ? 0 : lease_ms / DRIFT_DIVISOR + DRIFT_FIXED_MS;
    int64_t deadline_us = hf__after_ms(sent_us, lease_ms - drift_ms);

    HF_ASSERT(sent_us <= held->requested_us, "a local deadline counts from before a send");
    return deadline_us < held->hold_until_us ? deadline_us : held->hold_until_us;
}

/* The time until the next renewal counts from when the last successful request was sent. */
static int64_t regular_renewal_us(const hf__held_grant *held, int64_t sent_us)
{
    int64_t lease_ms = held->claim.lease_ms;

    if (held->fixed && lease_ms > held->client->watchdog_ms)
        lease_ms = held->client->watchdog_ms;
    if (held->store_lease_ms < lease_ms)
        lease_ms = held->store_lease_ms;
    return hf__after_ms(sent_us, hf__client_renew_ms(held->client, lease_ms));
}

/* The store may request an earlier renewal through again_ms. */
static int64_t next_renewal_us(const hf__held_grant *held, int64_t again_ms, int64_t sent_us, int64_t now_us)
{
    int64_t renewal_us = regular_renewal_us(held, sent_us);
    int64_t again_us = again_ms > 0 ? hf__after_ms(now_us, again_ms) : HF_NEVER_US;

    return again_us < renewal_us ? again_us : renewal_us;
}

static void schedule_renewal(hf__held_grant *held, int64_t renewal_us)
{
    if (held->notified)
        renewal_us = 0;
    hf__schedule_set(held, renewal_us < held->deadline_us ? renewal_us : held->deadline_us);
}

/* Adds the grant to both hash tables, or to neither. */
static bool table_add(hf__held_grant *held)
{
    hf_client *client = held->client;

    HASH_ADD_KEYPTR(hh, client->grants, held->key, held->key_len, held);
    if (held->hh.tbl == NULL)
        return false;
    HASH_ADD(by_id, client->grants_by_id, claim.id, sizeof held->claim.id, held);
    if (held->by_id.tbl != NULL)
        return true;
    HASH_DEL(client->grants, held);
    return false;
}

static void table_remove(hf__held_grant *held)
{
    hf_client *client = held->client;

    HASH_DEL(client->grants, held);
    HASH_DELETE(by_id, client->grants_by_id, held);
    client->stats.holds -= !held->derived;
}

void hf__held_grant_drop_note(hf__held_grant *held)
{
    held->claim.note = held->once != NULL ? held->once->note : "";
}

void hf__held_grant_note_request(hf__held_grant *held, int64_t lease_ms, int64_t deadline_us)
{
    int64_t until_us = hf__after_ms(deadline_us, lease_ms);

    if (until_us > held->leased_until_us)
        held->leased_until_us = until_us;
    if (HF_ASSERTS)
        held->requested_us = hf__now_us();
}

void hf__held_grant_fill_attempt(hf__held_grant *held, hf_request *request, int64_t deadline_us, int64_t now_us)
{
    hf_client *client = held->client;

    memset(request, 0, sizeof *request);
    request->verb = HF_VERB_ATTEMPT;
    request->claim = &held->claim;
    request->deadline_us = deadline_us;
    request->attempt.momentary = held->momentary;
    if (hf__client_can(client, HF_CAP_LATE))
        request->not_after_us = client->store->ops->clock_us(client->store) + (deadline_us - now_us);
    hf__held_grant_note_request(held, held->claim.lease_ms, deadline_us);
    client->stats.attempts++;
}

void hf__held_grant_fill_release(hf__held_grant *held, hf_request *request, int64_t deadline_us)
{
    memset(request, 0, sizeof *request);
    request->verb = HF_VERB_RELEASE;
    request->claim = &held->claim;
    request->deadline_us = deadline_us;
    request->not_after_us = held->not_after_us;
    request->release.unanswered = held->not_after_us != 0;
    hf__once_fill_release(held->once, request);
    held->client->stats.releases++;
}

static void ignore_mark(hf_request *request, const hf_mark *mark, const unsigned char digest[HF_DIGEST_SIZE],
                        const void *result)
{
    (void)request, (void)mark, (void)digest, (void)result;
}

void hf__held_grant_fill_mark(hf__held_grant *held, hf_request *request, int64_t deadline_us, int64_t now_us)
{
    hf__held_grant_fill_attempt(held, request, deadline_us, now_us);
    request->attempt.marked = ignore_mark;
}

bool hf__held_grant_settle_mark(hf__held_grant *held, const hf_request *attempt)
{
    bool written = attempt->status == HF_OK && attempt->verdict.answer == HF_GRANTED;
    bool refused = attempt->status == HF_EREFUSED || (held->optional && attempt->status == HF_EEXHAUSTED);

    if (attempt->status != HF_OK)
        held->not_after_us = attempt->not_after_us;
    if (!written && !refused && held->retries < MARK_RETRIES)
        return false;
    held->client->stats.unrecorded += !written && !held->optional;
    held->once->terms.counted = false; /* so the release leaves the mark alone */
    return true;
}

static void give_to_owner(hf__held_grant *held, int64_t now_us)
{
    hf_lock *lock = held->levels.lock;

    held->hold_until_us = lock->max_hold_ms > 0 ? hf__after_ms(now_us, lock->max_hold_ms) : HF_NEVER_US;
    if (held->once != NULL)
        held->once->entered = true;
    lock->grant_links++;
    hf__held_grant_enter(held, lock, lock->mode);
    held->client->stats.holds++;
}

bool hf__held_grant_activate(hf__held_grant *held, const hf_verdict *verdict, int64_t sent_us, int64_t now_us)
{
    hf_client *client = held->client;
    int64_t    lease_ms = held->claim.lease_ms;

    HF_ASSERT(held->state == HF__GRANT_CLAIM, "a claim is granted once");
    if (!hf__schedule_reserve_renewal(client) || !table_add(held))
        return false;
    if (verdict->lease_ms < lease_ms || held->attached) /* an attach reports the rest of the lease */
        lease_ms = verdict->lease_ms;
    held->store_lease_ms = held->attached ? held->claim.lease_ms : lease_ms;
    held->state = HF__GRANT_HELD;
    held->claim.fence = verdict->fence;
    held->votes = verdict->votes;
    held->granted_us = now_us;
    if (!held->derived)
        give_to_owner(held, now_us);
    held->deadline_us = hf__held_grant_deadline(held, lease_ms, sent_us);
    held->fixed_end_us = hf__held_grant_deadline(held, held->attached ? lease_ms : held->claim.lease_ms, sent_us);
    hf__held_grant_drop_note(held);
    schedule_renewal(held, next_renewal_us(held, verdict->again_ms, sent_us, now_us));
    return true;
}

void hf__held_grant_pair(hf__held_grant *held, hf__held_grant *partner)
{
    HF_ASSERT(partner->derived && held->partner == NULL && partner->partner == NULL,
              "a grant has one partner, on a derived name");
    held->partner = partner;
    partner->partner = held;
    partner->fixed = held->fixed;
    partner->hold_until_us = held->hold_until_us;
    partner->once->entered = true;
}

static hf__levels *find_levels(hf__held_grant *held, const hf_lock *lock)
{
    for (hf__levels *levels = &held->levels; levels != NULL; levels = levels->next)
        if (levels->lock == lock)
            return levels;
    return NULL;
}

static hf__levels *add_levels(hf__held_grant *held, hf_lock *lock)
{
    hf__levels *levels = held->levels.lock == NULL ? &held->levels : calloc(1, sizeof *levels);

    if (levels == NULL)
        return NULL;
    levels->lock = lock;
    lock->grant_links++;
    if (levels == &held->levels)
        return levels;
    levels->next = held->levels.next;
    held->levels.next = levels;
    return levels;
}

bool hf__held_grant_enter(hf__held_grant *held, hf_lock *lock, enum hf_mode mode)
{
    hf__levels *levels = find_levels(held, lock);

    if (levels == NULL)
        levels = add_levels(held, lock);
    if (levels == NULL)
        return false;
    *(mode == HF_MODE_SHARED ? &levels->shared : &levels->exclusive) += 1;
    lock->level_count++;
    hf__lock_lost_clear(lock);
    return true;
}

static bool remove_level(hf__levels *levels, enum hf_mode mode)
{
    unsigned *count = mode == HF_MODE_SHARED ? &levels->shared : &levels->exclusive;

    if (*count == 0)
        return false;
    *count -= 1;
    levels->lock->level_count--;
    return true;
}

/* Prefers a level of this handle to one that the owner took through another handle. */
bool hf__held_grant_leave(hf__held_grant *held, hf_lock *lock, enum hf_mode mode)
{
    hf__levels *own = find_levels(held, lock);

    if (own != NULL && remove_level(own, mode))
        return true;
    for (hf__levels *levels = &held->levels; levels != NULL; levels = levels->next)
        if (remove_level(levels, mode))
            return true;
    return false;
}

bool hf__held_grant_has_level(const hf__held_grant *held, const hf_lock *lock)
{
    for (const hf__levels *levels = &held->levels; levels != NULL; levels = levels->next)
        if (levels->lock == lock && levels->exclusive + levels->shared > 0)
            return true;
    return false;
}

unsigned hf__held_grant_levels(const hf__held_grant *held, enum hf_mode mode)
{
    unsigned count = 0;

    for (const hf__levels *levels = &held->levels; levels != NULL; levels = levels->next)
        count += mode == HF_MODE_SHARED ? levels->shared : levels->exclusive;
    return count;
}

unsigned hf__held_grant_all_levels(const hf__held_grant *held)
{
    return hf__held_grant_levels(held, HF_MODE_EXCLUSIVE) + hf__held_grant_levels(held, HF_MODE_SHARED);
}

/* Detaches a record of levels from its handle. */
static void unlink_levels(hf__levels *levels)
{
    HF_ASSERT(levels->lock->grant_links > 0 && levels->lock->level_count >= levels->exclusive + levels->shared,
              "a handle counts each of its levels");
    levels->lock->level_count -= levels->exclusive + levels->shared;
    levels->lock->grant_links--;
    if (levels->loss_reported)
        hf__lock_lost_remove(levels->lock);
    levels->exclusive = levels->shared = 0;
    levels->loss_reported = false;
    levels->lock = NULL;
}

/* The first record is embedded in the grant and is reused. The others are freed. */
void hf__held_grant_unlink(hf__held_grant *held, const hf_lock *lock)
{
    hf__levels *levels = find_levels(held, lock);

    if (levels == NULL)
        return;
    unlink_levels(levels);
    for (hf__levels *before = &held->levels; before != NULL && levels != &held->levels; before = before->next) {
        if (before->next != levels)
            continue;
        before->next = levels->next;
        free(levels);
        return;
    }
}

static bool has_any(const hf__levels *levels)
{
    return levels->exclusive + levels->shared > 0;
}

static void set_one_lost(hf__held_grant *held)
{
    hf_client *client = held->client;

    if (held->state != HF__GRANT_HELD)
        return;
    held->state = HF__GRANT_LOST;
    client->stats.lost += !held->derived;
    hf__schedule_remove(held);
    hf__local_queue_grant_ended(held);
    for (hf__levels *levels = &held->levels; levels != NULL; levels = levels->next) {
        if (!has_any(levels))
            continue;
        levels->loss_reported = true;
        hf__lock_lost_add(levels->lock);
        hf__callbacks_queue(levels->lock, held);
    }
}

void hf__held_grant_set_lost(hf__held_grant *held)
{
    set_one_lost(held);
    if (held->partner != NULL)
        set_one_lost(held->partner);
}

void hf__held_grant_abandon(hf__held_grant *held)
{
    for (hf__levels *levels = &held->levels; levels != NULL; levels = levels->next) {
        if (levels->lock == NULL)
            continue;
        if (levels->loss_reported)
            hf__lock_lost_orphan(levels->lock);
        levels->loss_reported = false;
        unlink_levels(levels);
    }
    held->state = HF__GRANT_RELEASED;
    table_remove(held);
    hf__held_grant_unref(held);
}

static int64_t joint_deadline_us(const hf__held_grant *held)
{
    const hf__held_grant *partner = held->partner;

    return partner != NULL && partner->deadline_us < held->deadline_us ? partner->deadline_us : held->deadline_us;
}

int64_t hf__held_grant_left_ms(const hf__held_grant *held, int64_t now_us)
{
    return held->state == HF__GRANT_HELD ? hf__ms_until(joint_deadline_us(held), now_us) : 0;
}

int64_t hf__held_grant_left_at_most_ms(const hf__held_grant *held, int64_t now_us)
{
    int64_t end_us = held->fixed ? MAX(held->fixed_end_us, held->deadline_us) : held->hold_until_us;

    if (held->state != HF__GRANT_HELD)
        return 0;
    return end_us != HF_NEVER_US ? hf__ms_until(end_us, now_us) : HF_FOREVER;
}

bool hf__held_grant_is_lost(hf__held_grant *held, int64_t now_us)
{
    if (held->state == HF__GRANT_HELD && now_us >= joint_deadline_us(held))
        hf__held_grant_set_lost(held);
    return held->state == HF__GRANT_LOST;
}

void hf__held_grant_notify(hf_client *client, const hf_id *claim, int64_t now_us)
{
    hf__held_grant *held;

    HASH_FIND(by_id, client->grants_by_id, claim, sizeof *claim, held);
    if (held == NULL || held->state != HF__GRANT_HELD)
        return;
    held->notified = true;
    hf__schedule_set(held, now_us);
}

void hf__held_grant_end(hf__held_grant *held, int64_t now_us)
{
    HF_ASSERT(held->state == HF__GRANT_HELD || held->state == HF__GRANT_LOST, "only a grant in the table can end");
    for (hf__levels *levels = &held->levels; levels != NULL; levels = levels->next)
        if (levels->lock != NULL)
            unlink_levels(levels);
    held->partner = NULL;
    if (!held->derived)
        hf__histogram_add(&held->client->stats.held, now_us - held->granted_us);
    held->state = HF__GRANT_RELEASED;
    hf__schedule_remove(held);
    table_remove(held);
}

int64_t hf__held_grant_renewal_ms(const hf__held_grant *held, int64_t now_us)
{
    int64_t lease_ms = held->claim.lease_ms;
    int64_t remaining_ms = hf__ms_until(held->hold_until_us, now_us);

    if (held->fixed || (held->thread != NULL && hf__thread_ended(held->thread)))
        return 0;
    if (held->deadline_us >= held->hold_until_us)
        return 0;
    return remaining_ms < lease_ms ? remaining_ms : lease_ms;
}

static int64_t retry_us(const hf__held_grant *held, int64_t now_us)
{
    int64_t pause_ms = held->claim.lease_ms / RETRY_DIVISOR;

    if (pause_ms < RETRY_MIN_MS)
        pause_ms = RETRY_MIN_MS;
    if (pause_ms > RETRY_MAX_MS)
        pause_ms = RETRY_MAX_MS;
    return hf__after_ms(now_us, pause_ms);
}

/* A deferred renewal has been due since its lease began, so the oldest go first. A mere check goes last. */
static int64_t deferred_us(const hf__held_grant *held, const hf_renewal *renewal, int64_t now_us)
{
    return MIN(MAX(held->deadline_us - hf__after_ms(0, renewal->lease_ms), 0), now_us);
}

/* After hf_renew() with a short lease, the deadline may be nearer than the watchdog's next regular renewal. */
static int64_t in_time_us(const hf__held_grant *held, int64_t renewal_us, int64_t sent_us)
{
    int64_t halfway_us = sent_us + (held->deadline_us - sent_us) / 2;

    return !held->fixed && held->hold_until_us == HF_NEVER_US && halfway_us < renewal_us ? halfway_us : renewal_us;
}

/* HF_RENEWAL_UNKNOWN leaves the deadline unchanged (contract 8). Beside a detach, "gone" may only mean that the store
 * no longer knows the claim in its old form. */
void hf__held_grant_renewed(hf__held_grant *held, const hf_renewal *renewal, int64_t sent_us, int64_t now_us)
{
    if (held->state != HF__GRANT_HELD || hf__held_grant_is_lost(held, now_us))
        return;
    switch (renewal->answer == HF_RENEWAL_GONE && held->detaching ? HF_RENEWAL_UNKNOWN : renewal->answer) {
    case HF_RENEWAL_RENEWED: {
        int64_t deadline_us = hf__held_grant_deadline(held, renewal->lease_ms, sent_us);
        if (deadline_us > held->deadline_us)
            held->deadline_us = deadline_us;
        held->client->stats.renewed++;
        schedule_renewal(held, in_time_us(held, next_renewal_us(held, renewal->again_ms, sent_us, now_us), sent_us));
        break;
    }
    case HF_RENEWAL_HELD:
        schedule_renewal(held, next_renewal_us(held, renewal->again_ms, sent_us, now_us));
        break;
    case HF_RENEWAL_GONE:
        hf__held_grant_set_lost(held);
        break;
    case HF_RENEWAL_DEFERRED:
        schedule_renewal(held, deferred_us(held, renewal, now_us));
        break;
    default:
        schedule_renewal(held, retry_us(held, now_us));
        break;
    }
}

void hf__held_grant_describe(hf__held_grant *held, int64_t now_us, hf_grant *grant)
{
    memset(grant, 0, sizeof *grant);
    grant->fence = hf__fence_in_epoch(held->claim.fence, held->issue.epoch);
    grant->lease_ms = held->claim.lease_ms;
    grant->left_ms = hf__held_grant_left_ms(held, now_us);
    grant->level = (int)hf__held_grant_all_levels(held);
    grant->votes = held->votes;
}

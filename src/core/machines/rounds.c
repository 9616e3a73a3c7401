/* SPDX-License-Identifier: MIT */
/* See rounds.h. */
#include "core/machines/rounds.h"

#include <string.h>

#include "base/error.h"
#include "base/id.h"
#include "base/time/clock.h"
#include "core/client/client.h"
#include "core/client/lock.h"
#include "core/grants/accessors.h"
#include "core/grants/held_grant.h"
#include "core/machines/acquire.h"

#define BATCH_DIVISOR 8 /* a store that is too slow for a batch gets smaller ones */
#define PAUSE_DOUBLINGS 6
#define PAUSE_MAX_US 2000000
#define PAUSE_SLICE_US 50000 /* a pause notices a cancel after this time */
#define LEASE_DIVISOR 10     /* waiting may use up this fraction of a grant that has a fixed end */

static int64_t least(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

/* A member that shares its predecessor's name may have to re-enter that grant. */
static bool may_join_batch(hf_lock *const *member)
{
    return hf__client_overlaps_requests(member[0]->client) && strcmp(member[-1]->name, member[0]->name) != 0;
}

static size_t batch_size(const hf__rounds *r, size_t from)
{
    size_t left = (from < r->first ? r->first : r->count) - from, size = 1;

    while (size < left && size < r->batch_max && may_join_batch(&r->members[from + size]))
        size++;
    return size;
}

/* A round that waits while it holds members must not be overtaken, because others are waiting for it. */
static void acquire_next(hf__rounds *r, int64_t wait_ms)
{
    size_t from = (r->first + r->taken) % r->count;

    r->step = HF__ROUNDS_ACQUIRE;
    r->batch = &r->members[from];
    r->batch_size = r->taken > 0 && wait_ms == HF_NOWAIT ? batch_size(r, from) : 1;
    r->wait_ms = wait_ms;
    r->status = HF_OK;
    r->bounds.fair = r->taken > 0 && wait_ms != HF_NOWAIT;
}

/* Contract 36. A forced claim is in the store already. */
static bool is_plain_mutex(hf_lock *member)
{
    hf__client_lock(member->client);
    bool is_forced = member->forced != NULL;
    hf__client_unlock(member->client);
    return member->kind == HF_KIND_MUTEX && !member->fair && !is_forced;
}

static bool may_ask_at_once(const hf__rounds *r)
{
    if (r->count == 1 || !hf__client_takes_set(r->members[0]->client))
        return false;
    for (size_t i = 0; i < r->count; i++)
        if (!is_plain_mutex(r->members[i]) || (i > 0 && hf__members_together(&r->members[i - 1], 2) < 2))
            return false;
    return true;
}

static void ask_at_once(hf__rounds *r)
{
    r->step = HF__ROUNDS_ACQUIRE;
    r->batch = &r->members[r->taken];
    r->batch_size = hf__members_together(r->batch, r->count - r->taken);
    r->wait_ms = HF_NOWAIT;
    r->bounds.together = true;
}

/* Rounds begin in turn with the lowest name, so that rivals take their names in one order, and with the member that has
 * refused, which may be stuck. If the last round never got its first member, the next one waits for the same. */
static void begin_round(hf__rounds *r)
{
    r->refused = r->round > 0 ? r->refused : 0;
    r->bounds.together = false;
    r->first = r->first == 0 || r->refused == r->first ? r->refused : 0;
    r->round++;
    r->patience_ms = 0;
    r->asked_us = hf__now_us();
    acquire_next(r, r->until_us == HF_NEVER_US ? HF_FOREVER : hf__ms_until(r->until_us, r->asked_us));
}

static void continue_pause(hf__rounds *r)
{
    int64_t now_us = hf__now_us();

    if (now_us >= r->pause_end_us || hf__bounds_cancel(&r->bounds)) {
        begin_round(r);
        return;
    }
    r->step = HF__ROUNDS_PAUSE;
    r->wake_us = least(r->pause_end_us, now_us + PAUSE_SLICE_US);
}

/* Rivals make each other's rounds fail until their pauses are longer than a round. The pause therefore grows in
 * units of the time for which the last round held members. */
static void begin_pause(hf__rounds *r)
{
    int64_t now_us = hf__now_us(), held_us = now_us - r->granted_us;
    int64_t unit_us = held_us > HF_US_PER_MS ? held_us : HF_US_PER_MS;
    int64_t max_us = least(unit_us << least(r->round + 1, PAUSE_DOUBLINGS), PAUSE_MAX_US);

    r->pause_end_us = least(now_us + hf__random_below(max_us), r->until_us);
    continue_pause(r);
}

/* As for a single lock, a full store fails only a caller that has not begun to wait (contract 31). */
static bool is_worth_another_round(const hf__rounds *r)
{
    if (r->status == HF_BUSY || r->status == HF_EUNREACHABLE || r->status == HF_ENOQUORUM)
        return true;
    return r->status < 0 && (r->round > 1 || r->has_waited) && hf_error_is_temporary(&r->err);
}

/* A pause keeps rivals' tries apart. It would only delay the first patient round, or one that follows a long queue. */
static bool needs_pause(const hf__rounds *r)
{
    return r->status == HF_BUSY ? r->round > 2 && r->patience_ms == 0 : r->round > 1;
}

/* Releases the members of a failed round, and then goes on. */
static void undo_round(hf__rounds *r)
{
    if (r->taken > 0) {
        r->step = HF__ROUNDS_RELEASE;
        r->batch = r->held;
        r->batch_size = r->taken;
        while (r->taken > 0)
            hf__caller_waive_min_hold(r->held[--r->taken]);
        /* NOLINTNEXTLINE(bugprone-branch-clone): the order of the conditions matters */
    } else if (r->round == 0 && r->status == HF_BUSY) { /* the store has not said who holds which member */
        begin_round(r);
    } else if (!is_worth_another_round(r) || hf__now_us() >= r->until_us) {
        r->step = HF__ROUNDS_DONE;
    } else if (!needs_pause(r)) {
        begin_round(r);
    } else {
        begin_pause(r);
    }
}

static bool has_lost_a_member(const hf__rounds *r)
{
    for (size_t i = 0; i < r->count; i++)
        if (hf__caller_left_ms(r->members[i], hf__held_grant_left_ms) == 0)
            return true;
    return false;
}

/* Returns how long a round may hold this member while it waits for others. */
static int64_t idle_limit_ms(const hf_lock *member)
{
    int64_t ms = member->client->server_timeout_ms;

    if (member->lease_ms > 0)
        ms = least(ms, member->lease_ms / LEASE_DIVISOR);
    return member->max_hold_ms > 0 ? least(ms, member->max_hold_ms / LEASE_DIVISOR) : ms;
}

static void choose_patience(hf__rounds *r)
{
    hf__first_wait wait = {.round = r->round,
                           .ms = (r->granted_us - r->asked_us) / HF_US_PER_MS,
                           .is_lowest = r->first == 0,
                           .is_of_pair = r->count == 2,
                           .had_refused = r->round > 1 && r->first == r->refused};
    int64_t        limit_ms = INT64_MAX;

    for (size_t i = 0; i < r->count; i++)
        limit_ms = least(limit_ms, idle_limit_ms(r->members[i]));
    r->patience_ms = hf__patience_after(&r->patience, wait);
    r->patience_end_us = least(hf__after_ms(r->granted_us, limit_ms), r->until_us);
}

static void on_grant(hf__rounds *r)
{
    if (r->taken == 1)
        choose_patience(r);
    if (r->taken < r->count && r->round == 0) {
        ask_at_once(r);
    } else if (r->taken < r->count) {
        acquire_next(r, least(r->patience_ms, hf__ms_until(r->patience_end_us, hf__now_us())));
    } else if (has_lost_a_member(r)) {
        r->status = hf__fail(&r->err, HF_BUSY, "a member's lease ended while the other members were being acquired");
        undo_round(r);
    } else {
        r->step = HF__ROUNDS_DONE;
    }
}

static void on_failure(hf__rounds *r)
{
    if (r->status == HF_EUNREACHABLE && r->batch_size > 1)
        r->batch_max = r->batch_size / BATCH_DIVISOR;
    undo_round(r);
}

void hf__rounds_begin(hf__rounds *rounds)
{
    rounds->bounds.has_waited = &rounds->has_waited;
    rounds->batch_max = HF__WINDOW_ROOM;
    if (may_ask_at_once(rounds))
        ask_at_once(rounds);
    else
        begin_round(rounds);
}

/* A batch fails with its lowest member that has failed, but a refusal hides no other failure. */
static bool is_worse(const hf__rounds *r, size_t index, int status)
{
    if (r->status == HF_OK)
        return true;
    return (status == HF_BUSY) == (r->status == HF_BUSY) ? index < r->refused : status != HF_BUSY;
}

void hf__rounds_note(hf__rounds *rounds, hf_lock *member, int status, const hf_error *err)
{
    if (rounds->step == HF__ROUNDS_RELEASE) /* the client repeats a failed release by itself */
        return;
    if (status == HF_OK) {
        rounds->held[rounds->taken++] = member;
        return;
    }
    size_t index = (size_t)(rounds->batch - rounds->members);
    while (rounds->members[index] != member)
        index++;
    if (!is_worse(rounds, index, status))
        return;
    rounds->status = status;
    rounds->err = *err;
    rounds->refused = index;
}

void hf__rounds_advance(hf__rounds *rounds)
{
    if (rounds->step == HF__ROUNDS_DONE)
        return;
    if (rounds->step == HF__ROUNDS_ACQUIRE && rounds->batch == &rounds->members[rounds->first])
        rounds->granted_us = hf__now_us();
    if (rounds->step == HF__ROUNDS_RELEASE)
        undo_round(rounds);
    else if (rounds->step == HF__ROUNDS_PAUSE)
        continue_pause(rounds);
    else if (rounds->status != HF_OK)
        on_failure(rounds);
    else
        on_grant(rounds);
}

void hf__rounds_fail(hf__rounds *rounds, int status, const char *text)
{
    rounds->status = hf__fail(&rounds->err, status, "%s", text);
    rounds->step = HF__ROUNDS_DONE;
}

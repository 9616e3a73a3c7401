/* SPDX-License-Identifier: MIT */
/* See rounds.h. */
#include "core/machines/rounds.h"

#include "base/error.h"
#include "base/id.h"
#include "base/time/clock.h"
#include "core/grants/accessors.h"
#include "core/grants/held_grant.h"
#include "core/machines/acquire.h"

#define PAUSE_DOUBLINGS 6
#define PAUSE_MAX_US 2000000
#define PAUSE_SLICE_US 50000 /* a pause notices a cancel after this time */

static int64_t least(int64_t a, int64_t b)
{
    return a < b ? a : b;
}

static size_t first_not_held(const hf__rounds *r)
{
    return (r->first + r->taken) % r->count;
}

static void acquire_next(hf__rounds *r, int64_t wait_ms)
{
    r->step = HF__ROUNDS_ACQUIRE;
    r->member = r->members[first_not_held(r)];
    r->wait_ms = wait_ms;
}

/* True for 0, 1, 3, 6, 10 and so on. */
static bool is_triangular(unsigned number)
{
    for (unsigned step = 1; number >= step; step++)
        number -= step;
    return number == 0;
}

/* A member that has a queue refuses each caller who does not wait. If every round queued for the member that was
 * refused, a crowd would keep all queues filled, and nobody would get a second member. So only the rounds 2, 4, 7, 11
 * and so on do that. The others wait for the lowest name, which lets the queues of the higher names run empty.
 * If the last round never got the member that it waited for, the next one waits for the same member. */
static void begin_round(hf__rounds *r)
{
    bool wait_has_failed = r->refused == r->first;

    r->first = wait_has_failed || is_triangular(r->round) ? r->refused : 0;
    r->round++;
    acquire_next(r, r->until_us == HF_NEVER_US ? HF_FOREVER : hf__ms_until(r->until_us, hf__now_us()));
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

/* Releases the members of a failed round in reverse order, like nested locks, and then goes on. */
static void undo_round(hf__rounds *r)
{
    if (r->taken > 0) {
        r->taken--;
        r->step = HF__ROUNDS_RELEASE;
        r->member = r->members[first_not_held(r)];
        hf__caller_waive_min_hold(r->member);
    } else if (!is_worth_another_round(r) || hf__now_us() >= r->until_us) {
        r->step = HF__ROUNDS_DONE;
    } else if (r->round == 1) {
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

static void on_grant(hf__rounds *r)
{
    if (++r->taken < r->count) {
        acquire_next(r, HF_NOWAIT);
    } else if (has_lost_a_member(r)) {
        r->status = hf__fail(&r->err, HF_BUSY, "a member's lease ended while the other members were being acquired");
        undo_round(r);
    } else {
        r->status = HF_OK;
        r->step = HF__ROUNDS_DONE;
    }
}

static void on_failure(hf__rounds *r, int status, const hf_error *err)
{
    r->status = status;
    r->err = *err;
    r->refused = first_not_held(r);
    undo_round(r);
}

void hf__rounds_begin(hf__rounds *rounds)
{
    rounds->bounds.has_waited = &rounds->has_waited;
    begin_round(rounds);
}

void hf__rounds_advance(hf__rounds *rounds, int status, const hf_error *err)
{
    if (rounds->step == HF__ROUNDS_ACQUIRE && rounds->taken == 0)
        rounds->granted_us = hf__now_us();
    if (rounds->step == HF__ROUNDS_RELEASE) /* the client repeats a failed release by itself */
        undo_round(rounds);
    else if (status != HF_OK)
        on_failure(rounds, status, err);
    else if (rounds->step == HF__ROUNDS_PAUSE)
        continue_pause(rounds);
    else
        on_grant(rounds);
}

/* SPDX-License-Identifier: MIT */
/* First come, first served, and fences, on the stores that promise them. */
#include <string.h>

#include "base/time/clock.h"
#include "stores/conformance/suite.h"

#define WAITERS 6

static void strict_order(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    first = claim_first(s->kind, name), waiting[WAITERS];
    party      *party_of[WAITERS];

    if (!has_queue_entries(s))
        return;
    must_grant(s->a, &first);
    for (int i = 0; i < WAITERS; i++) {
        party_of[i] = i % 2 == 0 ? s->b : s->a;
        waiting[i] = claim_second(s->kind, name);
        waiting[i].mode = s->kind->first_mode == HF_MODE_SHARED ? HF_MODE_EXCLUSIVE : s->kind->first_mode;
        hf_verdict v = attempt(party_of[i], &waiting[i], true);
        assert_int_equal(v.answer, HF_REFUSED);
        assert_int_equal(v.place, i + 1);
    }
    release(s->a, &first);
    for (int i = 0; i < WAITERS; i++) {
        /* The next waiter is already granted, or is at the head of the queue until it retries. */
        for (int later = WAITERS - 1; later > i; later--)
            assert_int_equal(attempt(party_of[later], &waiting[later], true).place, later - i + !hands_over(s));
        must_grant(party_of[i], &waiting[i]);
        assert_holds(s->a, name, 1, (size_t)(WAITERS - 1 - i));
        release(party_of[i], &waiting[i]);
    }
}

static void middle_waiter_leaves(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    first = claim_first(s->kind, name), two = claim_second(s->kind, name), three, four;

    must_grant(s->a, &first);
    three = claim_new_id(two);
    four = claim_new_id(two);
    must_wait(s->a, &two);
    must_wait(s->b, &three);
    must_wait(s->a, &four);
    release(s->b, &three);
    if (has_queue_entries(s))
        assert_int_equal(attempt(s->a, &four, true).place, 2);
    release(s->a, &first);
    must_grant(s->a, &two);
    release(s->a, &two);
    must_grant(s->a, &four);
}

static void new_claim_cannot_jump_queue(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    one = claim_first(s->kind, name), two = claim_second(s->kind, name), three;

    if (!has_queue_entries(s))
        return;
    three = claim_first(s->kind, name);
    three.mode = s->kind->kind == HF_KIND_RW ? HF_MODE_EXCLUSIVE : s->kind->first_mode;
    must_grant(s->a, &one);
    must_wait(s->b, &two);
    release(s->a, &one);
    assert_int_equal(attempt(s->a, &three, false).answer, HF_REFUSED);
    must_grant(s->b, &two);
}

static void fences_rise(suite_state *s)
{
    const char *name = fresh_name();
    int64_t     last = 0;

    if (!(party_caps(s->a) & HF_CAP_FENCE))
        return;
    for (int i = 0; i < 200; i++) {
        party   *p = i % 2 == 0 ? s->a : s->b;
        hf_claim one = claim_first(s->kind, name);
        int64_t  fence = must_grant(p, &one);
        assert_true(fence > last);
        last = fence;
        if (i % 7 == 0)
            break_claims(p, name, NULL);
        else
            release(p, &one);
    }
}

static void fences_rise_beyond_the_clients(suite_state *s)
{
    const char *name = fresh_name();
    int64_t     last = 0;

    if (!(party_caps(s->a) & HF_CAP_FENCE))
        return;
    for (int i = 0; i < 5; i++) {
        party   *p = party_open(s->spec, "short-lived");
        hf_claim one = claim_first(&kind_mutex, name);
        int64_t  fence = must_grant(p, &one);
        assert_true(fence > last);
        last = fence;
        release(p, &one);
        party_close(p);
    }
}

/* A waiter's fence is higher than that of each earlier holder. */
static void fences_of_waiters_rise(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    one = claim_first(s->kind, name), two = claim_second(s->kind, name), three;
    int64_t     fence_one, fence_two;

    if (!(party_caps(s->a) & HF_CAP_FENCE))
        return;
    three = claim_new_id(two);
    fence_one = must_grant(s->a, &one);
    must_wait(s->b, &two);
    must_wait(s->a, &three);
    release(s->a, &one);
    fence_two = must_grant(s->b, &two);
    assert_true(fence_two > fence_one);
    release(s->b, &two);
    assert_true(must_grant(s->a, &three) > fence_two);
}

/* Queues claims of `a` behind its holder, and the last one for `b`. */
static void line_up(suite_state *s, hf_claim claims[WAITERS])
{
    claims[0] = claim_first(s->kind, fresh_name());
    must_grant(s->a, &claims[0]);
    for (int i = 1; i < WAITERS; i++) {
        claims[i] = claim_second(s->kind, claims[0].name);
        must_wait(i < WAITERS - 1 ? s->a : s->b, &claims[i]);
    }
}

static hf_request try_to_stay(party *p, hf_claim *claim)
{
    hf_request request = {.verb = HF_VERB_ATTEMPT, .claim = claim, .attempt.queue = true, .attempt.may_stay = true};

    request.attempt.place_until_us = hf__after_ms(hf__now_us(), LONG_MS / 2);
    party_request(p, &request);
    return request;
}

static void waiter_stays_only_while_blocked(suite_state *s)
{
    hf_claim   claims[WAITERS], *last = &claims[WAITERS - 1];
    hf_request request;

    line_up(s, claims);
    for (int i = 0; i < WAITERS - 1; i++) {
        request = try_to_stay(s->b, last);
        assert_int_equal(request.status, HF_OK);
        assert_int_equal(request.verdict.answer, HF_REFUSED);
        assert_true(request.verdict.lease_ms > 0 && request.verdict.again_ms > 0);
        release(s->a, &claims[(i + 1) % (WAITERS - 1)]); /* the holder is the last to leave */
    }
    assert_int_equal(try_to_stay(s->b, last).verdict.answer, HF_GRANTED);
}

static void broken_waiter_does_not_stay(suite_state *s)
{
    hf_claim claims[WAITERS], *last = &claims[WAITERS - 1];
    listing  l;

    line_up(s, claims);
    list_name(s->a, last->name, last->name_len, &l);
    assert_int_equal(break_claims(s->a, last->name, l.entries[WAITERS - 1].claim), 1);
    assert_int_equal(try_to_stay(s->b, last).status, HF_CANCELLED);
}

const suite_entry suite_queue[] = {
    {"first come, first served", strict_order, true},
    {"a waiter may leave the middle of the queue", middle_waiter_leaves, true},
    {"a new claim cannot jump the queue", new_claim_cannot_jump_queue, true},
    {"fences rise with each grant", fences_rise, true, .is_long = true},
    {"fences keep rising after clients close", fences_rise_beyond_the_clients, false},
    {"fences of waiters rise", fences_of_waiters_rise, true},
    {"34 a waiter stays only while it is blocked", waiter_stays_only_while_blocked, true, HF_CAP_FIFO},
    {"34 a broken waiter does not stay", broken_waiter_does_not_stay, true, HF_CAP_FIFO},
    {NULL, NULL, false},
};

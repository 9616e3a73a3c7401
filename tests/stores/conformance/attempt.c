/* SPDX-License-Identifier: MIT */
/* Attempts: contract rules 1, 2, 5, 7 and 11. */
#include <string.h>

#include "base/id.h"
#include "base/time/clock.h"
#include "stores/conformance/suite.h"

static void idle_name_is_granted(suite_state *s)
{
    hf_claim   one = claim_first(s->kind, fresh_name());
    hf_verdict v = attempt(s->a, &one, true);

    assert_int_equal(v.answer, HF_GRANTED);
    assert_in_range(v.lease_ms, LONG_MS - 10000, LONG_MS);
    if (party_caps(s->a) & HF_CAP_FENCE)
        assert_true(v.fence > 0);
    assert_holds(s->b, one.name, 1, 0);
    assert_true(holds_claim(s->b, &one, true));
}

/* Returns false if the fence has risen, although the earlier attempt had all votes. */
static bool must_find_grant(suite_state *s, hf_claim *claim, hf_verdict *earlier)
{
    hf_verdict v = attempt(s->a, claim, true);
    bool       is_stable = v.fence == earlier->fence || earlier->votes != s->spec->voters;

    assert_int_equal(v.answer, HF_GRANTED);
    assert_true(v.fence >= earlier->fence);
    *earlier = v;
    return is_stable;
}

static bool repeats_keep_the_fence(suite_state *s)
{
    hf_claim   one = claim_first(s->kind, fresh_name());
    hf_verdict v = attempt(s->a, &one, true);

    assert_int_equal(v.answer, HF_GRANTED);
    bool is_stable = must_find_grant(s, &one, &v);
    one.cookie = 0; /* as after a lost reply */
    is_stable &= must_find_grant(s, &one, &v);
    assert_holds(s->b, one.name, 1, 0);
    return is_stable;
}

/* A majority store does not wait for a slow server, whose vote may raise the next attempt's fence. That vote is even
 * counted if it arrives while the fence is written back. So such a store gets three tries. */
static void repeat_finds_the_grant(suite_state *s)
{
    for (int tries = 1; !repeats_keep_the_fence(s); tries++)
        assert_true(s->spec->voters > 0 && tries < 3);
}

static void repeat_finds_the_queue_entry(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    one = claim_first(s->kind, name), two = claim_second(s->kind, name);

    must_grant(s->a, &one);
    must_wait(s->b, &two);
    two.cookie = 0;
    if (!has_queue_entries(s)) {
        must_wait(s->b, &two);
        return;
    }
    assert_int_equal(attempt(s->b, &two, true).place, 1);
    assert_holds(s->a, name, 1, 1);
}

static void repeat_renews(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    one = claim_first(s->kind, name), two = claim_second(s->kind, name);

    one.lease_ms = SHORT_MS * 4;
    if (!grant_short_lease(s, &one, NULL))
        return;
    one.lease_ms = LONG_MS;
    assert_true(attempt(s->a, &one, true).lease_ms > SHORT_MS * 4);
    sleep_ms(SHORT_MS * 6);
    assert_int_equal(attempt(s->b, &two, false).answer, HF_REFUSED);
}

/* The verdict reports the remaining lease, and the shorter request does not reduce it. */
static void repeat_never_shortens_or_overstates(suite_state *s)
{
    hf_claim   one = claim_first(s->kind, fresh_name());
    hf_verdict v;

    must_grant(s->a, &one);
    sleep_ms(SHORT_MS);
    one.lease_ms = 1000;
    v = attempt(s->a, &one, true);
    assert_int_equal(v.answer, HF_GRANTED);
    assert_true(v.lease_ms <= LONG_MS - SHORT_MS);
    assert_true(v.lease_ms > 1000);
}

static void refusal_names_the_holder(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    one = claim_first(s->kind, name), two = claim_second(s->kind, name);
    hf_verdict  v;

    must_grant(s->a, &one);
    v = attempt(s->b, &two, false);
    assert_int_equal(v.answer, HF_REFUSED);
    assert_string_equal(v.holder.host, "the-host");
    assert_string_equal(v.holder.program, "the-program");
    assert_string_equal(v.holder.note, "the-note");
    assert_true(v.holder.pid > 0);
    assert_in_range(v.holder.since_ms, hf__wall_us() / 1000 - 60000, hf__wall_us() / 1000 + 1000);
    assert_in_range(v.holder.left_ms, LONG_MS - 10000, LONG_MS);
}

static void note_of_the_client(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    one = claim_first(&kind_mutex, name), two = claim_second(&kind_mutex, name);

    one.note = NULL;
    must_grant(s->a, &one);
    assert_string_equal(attempt(s->b, &two, false).holder.note, "the-note-of-a");
}

static void unqueued_attempt_leaves_nothing(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    one = claim_first(s->kind, name), two = claim_second(s->kind, name);
    hf_verdict  v;

    must_grant(s->a, &one);
    v = attempt(s->b, &two, false);
    assert_int_equal(v.answer, HF_REFUSED);
    assert_int_equal(v.place, 0);
    assert_true(v.again_ms >= 1);
    assert_holds(s->a, name, 1, 0);
}

static void retry_interval_is_bounded(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    one = claim_first(s->kind, name), two = claim_second(s->kind, name), three;

    one.lease_ms = 9000;
    must_grant(s->a, &one);
    assert_in_range(attempt(s->b, &two, false).again_ms, 1, 9001); /* the holder's lease */
    three = claim_new_id(two);
    three.lease_ms = 6000;
    if (has_queue_entries(s))
        assert_in_range(attempt(s->b, &three, true).again_ms, 1, 2000); /* a third of the waiter's lease */
}

static void expired_holder_is_removed(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    one = claim_first(s->kind, name), two = claim_second(s->kind, name);
    int64_t     fence, ends_us = ends_after(SHORT_MS);

    one.lease_ms = SHORT_MS;
    if (!grant_short_lease(s, &one, &fence))
        return;
    if (!waits_behind_short_lease(s, ends_us, s->b, &two))
        return;
    wait_for_expiry(s, &one, SHORT_MS);
    assert_true(must_grant(s->b, &two) > fence || !(party_caps(s->a) & HF_CAP_FENCE));
    assert_int_equal(renew(s->a, &one, LONG_MS), HF_RENEWAL_GONE);
    assert_false(release(s->a, &one).found);
    assert_holds(s->a, name, 1, 0);
    assert_true(holds_claim(s->a, &two, true));
}

static void expired_claim_queues_last(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    one = claim_first(s->kind, name), two = claim_first(s->kind, name);
    int64_t     fence, ends_us = ends_after(SHORT_MS);

    if (!has_queue_entries(s))
        return;
    if (s->kind->first_mode == HF_MODE_SHARED)
        two.mode = HF_MODE_EXCLUSIVE;
    one.lease_ms = SHORT_MS;
    if (!grant_short_lease(s, &one, &fence))
        return;
    if (!waits_behind_short_lease(s, ends_us, s->b, &two))
        return;
    wait_for_expiry(s, &one, SHORT_MS);
    one.lease_ms = LONG_MS;
    must_wait(s->a, &one);
    must_grant(s->b, &two);
    release(s->b, &two);
    assert_true(must_grant(s->a, &one) > fence || !(party_caps(s->a) & HF_CAP_FENCE));
}

/* A waiter renews its queue entry by repeating the attempt. Otherwise the entry expires. */
static void unrenewed_waiter_leaves_the_queue(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    one = claim_first(s->kind, name), two = claim_second(s->kind, name), three;

    if (!has_queue_entries(s))
        return;
    must_grant(s->a, &one);
    two.lease_ms = SHORT_MS;
    if (!queue_short_lease(s, &two))
        return;
    three = claim_new_id(two);
    three.lease_ms = LONG_MS;
    must_wait(s->b, &three);
    wait_for_expiry(s, &two, SHORT_MS);
    assert_int_equal(attempt(s->b, &three, true).place, 1);
    assert_holds(s->a, name, 1, 1);
}

static void past_deadline_completes_at_once(suite_state *s)
{
    hf_claim   one = claim_first(&kind_mutex, fresh_name());
    hf_request request = {
        .verb = HF_VERB_ATTEMPT, .claim = &one, .attempt.queue = true, .deadline_us = hf__now_us() - 1};
    int64_t begun_us = hf__now_us();

    party_request(s->a, &request); /* must complete, with either outcome */
    assert_true(hf__now_us() - begun_us < 3 * HF_US_PER_S);
    if (request.status != HF_OK)
        assert_true(request.status == HF_EUNREACHABLE || request.status == HF_ENOQUORUM);
    release(s->a, &one);
    assert_holds(s->b, one.name, 0, 0);
}

const suite_entry suite_attempt[] = {
    {"an idle name is granted", idle_name_is_granted, true},
    {"1: a repeated attempt finds its grant", repeat_finds_the_grant, true},
    {"1: a repeated attempt finds its queue entry", repeat_finds_the_queue_entry, true},
    {"1: a repeated attempt renews", repeat_renews, true},
    {"1, 11: a repeated attempt neither shortens nor overstates", repeat_never_shortens_or_overstates, true},
    {"a refusal names the holder", refusal_names_the_holder, true},
    {"a claim without a note gets its client's note", note_of_the_client, false},
    {"an attempt that does not queue leaves no entry", unqueued_attempt_leaves_nothing, true},
    {"5: the retry interval is bounded", retry_interval_is_bounded, true},
    {"11: an expired holder is removed before the next grant", expired_holder_is_removed, true},
    {"11: an expired claim queues behind the waiters", expired_claim_queues_last, true},
    {"5: a waiter that stops retrying leaves the queue", unrenewed_waiter_leaves_the_queue, true},
    {"a request past its deadline is completed", past_deadline_completes_at_once, false},
    {NULL, NULL, false},
};

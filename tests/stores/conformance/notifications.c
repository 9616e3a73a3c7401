/* SPDX-License-Identifier: MIT */
/*
 * Contract rule 6: the store posts a notification for every change that could admit a waiter, even if the watch
 * starts after the change.
 */
#include <stdio.h>
#include <string.h>

#include "stores/conformance/suite.h"

#define SETTLE_MS 60
#define SOON_MS 10000 /* ten times what any store needs */

static bool has_notifications(const suite_state *s)
{
    return s->spec->ops->watch != NULL;
}

/* Attempts and watches until the store stops posting. A store may post at once, and again when it has subscribed.
 * Any later notification is about a change. Returns the number of notifications so far. */
static unsigned settle(party *p, hf_claim *claim)
{
    unsigned seen = 0;

    for (int i = 0; i < 20; i++) {
        seen = party_notifications(p, claim);
        must_wait(p, claim);
        watch(p, claim);
        if (!party_await(p, claim, seen, SETTLE_MS))
            break;
    }
    return seen;
}

/* `a` holds the name while `b` waits and watches. `change` must admit `b`. */
static void expect_notification(suite_state *s, hf_verdict (*change)(party *, hf_claim *))
{
    const char *name = fresh_name();
    hf_claim    one = claim_first(s->kind, name), two = claim_second(s->kind, name);
    unsigned    seen;

    if (!has_notifications(s))
        return;
    must_grant(s->a, &one);
    seen = settle(s->b, &two);
    change(s->a, &one);
    assert_true(party_await(s->b, &two, seen, SOON_MS));
    must_grant(s->b, &two);
    unwatch(s->b, &two);
}

static void release_notifies(suite_state *s)
{
    expect_notification(s, release);
}

static hf_verdict break_all(party *p, hf_claim *claim)
{
    break_claims(p, claim->name, NULL);
    return (hf_verdict){0};
}

static void break_notifies(suite_state *s)
{
    expect_notification(s, break_all);
}

static void change_before_watch_notifies(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    one = claim_first(s->kind, name), two = claim_second(s->kind, name);
    unsigned    seen;

    if (!has_notifications(s))
        return;
    must_grant(s->a, &one);
    seen = party_notifications(s->b, &two);
    must_wait(s->b, &two);
    release(s->a, &one);
    watch(s->b, &two);
    assert_true(party_await(s->b, &two, seen, SOON_MS));
    unwatch(s->b, &two);
}

/* Between the change and the watch, the client subscribes for another waiter. The subscription is active at the
 * watch, but it has missed the change. */
static void change_before_subscription_notifies(suite_state *s)
{
    char        name[32];
    hf_claim    one, two, other, another;
    unsigned    seen;
    const char *elsewhere;

    if (!has_notifications(s))
        return;
    snprintf(name, sizeof name, "%s", fresh_name());
    one = claim_first(s->kind, name);
    two = claim_second(s->kind, name);
    must_grant(s->a, &one);
    seen = party_notifications(s->b, &two);
    must_wait(s->b, &two);
    release(s->a, &one);
    elsewhere = fresh_name();
    other = claim_first(s->kind, elsewhere);
    another = claim_second(s->kind, elsewhere);
    must_grant(s->a, &other);
    settle(s->b, &another);
    watch(s->b, &two);
    assert_true(party_await(s->b, &two, seen, SOON_MS));
    must_grant(s->b, &two);
    unwatch(s->b, &two);
    unwatch(s->b, &another);
}

static void release_notifies_same_client(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    one = claim_first(s->kind, name), two = claim_second(s->kind, name);
    unsigned    seen;

    if (!has_notifications(s))
        return;
    must_grant(s->a, &one);
    seen = settle(s->a, &two);
    release(s->a, &one);
    assert_true(party_await(s->a, &two, seen, SOON_MS));
    must_grant(s->a, &two);
    unwatch(s->a, &two);
}

static void downgrade_notifies(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    writer = claim_first(&kind_rw, name), reader = claim_first(&kind_rw, name);
    unsigned    seen;

    if (!has_notifications(s))
        return;
    reader.mode = HF_MODE_SHARED;
    must_grant(s->a, &writer);
    seen = settle(s->b, &reader);
    release_shared(s->a, &writer);
    assert_true(party_await(s->b, &reader, seen, SOON_MS));
    must_grant(s->b, &reader);
    unwatch(s->b, &reader);
}

/* Keeping the name shortens the holder's lease, so the waiter's retry interval is out of date. */
static void keep_notifies(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    one = claim_first(&kind_mutex, name), two = claim_second(&kind_mutex, name);
    int64_t     ends_us, again_ms;
    unsigned    seen;

    if (!has_notifications(s) || !(party_caps(s->a) & HF_CAP_KEEP))
        return;
    must_grant(s->a, &one);
    seen = settle(s->b, &two);
    ends_us = ends_after(SHORT_MS);
    release_keep(s->a, &one, SHORT_MS);
    assert_true(party_await(s->b, &two, seen, SOON_MS));
    again_ms = attempt(s->b, &two, true).again_ms;
    unwatch(s->b, &two);
    if (!too_late(s, ends_us))
        assert_in_range(again_ms, 1, SHORT_MS + 1);
}

/* The first waiter gives up. The second is now next, and must be notified of the holder's release. */
static void second_waiter_is_notified(suite_state *s)
{
    const char *name = fresh_name();
    party      *c = party_open(s->spec, "third");
    hf_claim    one = claim_first(s->kind, name), two = claim_second(s->kind, name), three = claim_new_id(two);
    unsigned    seen;

    if (has_notifications(s)) {
        must_grant(s->a, &one);
        must_wait(s->b, &two);
        must_wait(c, &three);
        watch(c, &three);
        release(s->b, &two);
        seen = settle(c, &three);
        release(s->a, &one);
        assert_true(party_await(c, &three, seen, SOON_MS));
        must_grant(c, &three);
        unwatch(c, &three);
    }
    party_close(c);
}

/* Another client's attempt removes an expired holder. The waiter that this admits must be notified. */
static void removal_of_expired_holder_notifies(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim one = claim_first(&kind_mutex, name), two = claim_second(&kind_mutex, name), newcomer = claim_new_id(two);
    int64_t  ends_us = ends_after(SHORT_MS);
    unsigned seen;

    if (!has_notifications(s) || !(party_caps(s->a) & HF_CAP_FIFO))
        return;
    one.lease_ms = SHORT_MS;
    if (!grant_short_lease(s, &one, NULL))
        return;
    if (!waits_behind_short_lease(s, ends_us, s->b, &two))
        return;
    watch(s->b, &two);
    seen = party_notifications(s->b, &two);
    if (too_late(s, ends_us)) {
        unwatch(s->b, &two);
        return;
    }
    wait_for_expiry(s, &one, SHORT_MS);
    assert_int_equal(attempt(s->a, &newcomer, false).answer, HF_REFUSED);
    assert_true(party_await(s->b, &two, seen, SOON_MS));
    must_grant(s->b, &two);
    unwatch(s->b, &two);
}

/* The store's half of fairness between clients; tests/core/hand_over.c has the core's. A store without order may take
 * a waiter for dead until it has subscribed, so the first round proves the subscription. */
static void yielding_attempt_is_refused(suite_state *s)
{
    hf_claim   one = claim_first(&kind_mutex, fresh_name()), two = claim_second(&kind_mutex, one.name),
               next = claim_new_id(one);
    hf_request yielding = {.verb = HF_VERB_ATTEMPT, .claim = &next, .attempt.queue = true, .attempt.yield = true};

    must_grant(s->a, &one);
    if (!has_queue_entries(s)) {
        unsigned seen = settle(s->b, &two);
        release(s->a, &one);
        assert_true(party_await(s->b, &two, seen, SOON_MS));
        one = claim_new_id(one);
        must_grant(s->a, &one);
    }
    must_wait(s->b, &two);
    release(s->a, &one);
    must_succeed(s->a, &yielding);
    unwatch(s->b, &two);
    assert_int_equal(yielding.verdict.answer, HF_REFUSED);
    must_grant(s->b, &two);
}

static void unwatched_is_allowed(suite_state *s)
{
    hf_claim one = claim_first(&kind_mutex, fresh_name());

    if (!has_notifications(s))
        return;
    unwatch(s->a, &one);
    must_grant(s->a, &one);
    unwatch(s->a, &one);
    unwatch(s->a, &one);
}

static void close_while_watching(suite_state *s)
{
    const char *name = fresh_name();
    party      *c = party_open(s->spec, "third");
    hf_claim    one = claim_first(&kind_mutex, name), two = claim_second(&kind_mutex, name);

    if (has_notifications(s)) {
        must_grant(s->a, &one);
        must_wait(c, &two);
        watch(c, &two);
    }
    party_close(c);
    assert_true(release(s->a, &one).found || !has_notifications(s));
}

const suite_entry suite_notifications[] = {
    {"6: a release notifies", release_notifies, true},
    {"6: a break notifies", break_notifies, true},
    {"6: a change before the watch notifies", change_before_watch_notifies, true},
    {"6: a change before the subscription notifies", change_before_subscription_notifies, true},
    {"6: a release notifies the same client", release_notifies_same_client, true},
    {"6: a downgrade notifies", downgrade_notifies, false, HF_CAP_RW},
    {"6: keeping a name notifies", keep_notifies, false},
    {"6: a release notifies after the first waiter left", second_waiter_is_notified, true},
    {"6: removing an expired holder notifies", removal_of_expired_holder_notifies, false},
    {"a yielding attempt does not pass a waiter", yielding_attempt_is_refused, false, HF_CAP_FAIR},
    {"unwatch accepts an unwatched claim", unwatched_is_allowed, false},
    {"close works while a claim is watched", close_while_watching, false},
    {NULL, NULL, false},
};

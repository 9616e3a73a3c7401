/* SPDX-License-Identifier: MIT */
/* Renewals: contract rules 8 and 11. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/time/clock.h"
#include "stores/conformance/suite.h"

static void renewal_extends(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    one = claim_first(s->kind, name), two = claim_second(s->kind, name);
    int64_t     ends_us = ends_after(SHORT_MS * 4);
    int         answer;

    one.lease_ms = SHORT_MS * 4;
    if (!grant_short_lease(s, &one, NULL))
        return;
    answer = renew(s->a, &one, LONG_MS);
    if (too_late(s, ends_us))
        return;
    assert_int_equal(answer, HF_RENEWAL_RENEWED);
    sleep_ms(SHORT_MS * 6);
    assert_int_equal(attempt(s->b, &two, false).answer, HF_REFUSED);
    assert_int_equal(renew(s->a, &one, LONG_MS), HF_RENEWAL_RENEWED);
}

static void renewal_never_shortens(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    one = claim_first(s->kind, name), two = claim_second(s->kind, name);

    must_grant(s->a, &one);
    assert_int_equal(renew(s->a, &one, SHORT_MS), HF_RENEWAL_RENEWED);
    assert_true(attempt(s->b, &two, false).holder.left_ms > LONG_MS / 2);
    sleep_ms(SHORT_MS * 2);
    assert_int_equal(renew(s->a, &one, 0), HF_RENEWAL_HELD);
}

static void zero_lease_changes_nothing(suite_state *s)
{
    hf_claim one = claim_first(s->kind, fresh_name());
    int64_t  ends_us = ends_after(SHORT_MS * 4);
    int      answer;

    one.lease_ms = SHORT_MS * 4;
    if (!grant_short_lease(s, &one, NULL))
        return;
    answer = renew(s->a, &one, 0);
    if (too_late(s, ends_us))
        return;
    assert_int_equal(answer, HF_RENEWAL_HELD);
    wait_for_expiry(s, &one, SHORT_MS * 4);
    assert_int_equal(renew(s->a, &one, 0), HF_RENEWAL_GONE);
}

static void expired_is_gone(suite_state *s)
{
    hf_claim one = claim_first(s->kind, fresh_name());

    one.lease_ms = SHORT_MS;
    if (!grant_short_lease(s, &one, NULL))
        return;
    wait_for_expiry(s, &one, SHORT_MS);
    assert_int_equal(renew(s->a, &one, LONG_MS), HF_RENEWAL_GONE);
    assert_holds(s->b, one.name, 0, 0);
}

static void without_the_mark(suite_state *s)
{
    hf_claim one = claim_first(s->kind, fresh_name());

    must_grant(s->a, &one);
    one.cookie = 0;
    assert_int_equal(renew(s->a, &one, LONG_MS), HF_RENEWAL_RENEWED);
    one.cookie = 0;
    assert_int_equal(renew(s->a, &one, 0), HF_RENEWAL_HELD);
}

static void unknown_claim_is_gone(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    one = claim_first(s->kind, name), unknown = claim_first(s->kind, name);

    must_grant(s->a, &one);
    unknown.cookie = one.cookie; /* the id identifies a claim, not the mark */
    assert_int_equal(renew(s->b, &unknown, LONG_MS), HF_RENEWAL_GONE);
    assert_int_equal(renew(s->b, &unknown, 0), HF_RENEWAL_GONE);
}

static void released_is_gone(suite_state *s)
{
    hf_claim one = claim_first(s->kind, fresh_name());

    must_grant(s->a, &one);
    release(s->a, &one);
    assert_int_equal(renew(s->a, &one, LONG_MS), HF_RENEWAL_GONE);
}

static void each_claim_has_its_own_result(suite_state *s)
{
    hf_claim   held = claim_first(&kind_mutex, "batch:held"), fixed = claim_first(&kind_mutex, "batch:fixed");
    hf_claim   gone = claim_first(&kind_mutex, "batch:gone");
    hf_renewal batch[] = {{.claim = &held, .lease_ms = LONG_MS, .answer = 77},
                          {.claim = &gone, .lease_ms = LONG_MS, .answer = 77},
                          {.claim = &fixed, .lease_ms = 0, .answer = 77}};
    hf_request request = {.verb = HF_VERB_RENEW, .renew.renewals = batch, .renew.count = 3};

    must_grant(s->a, &held);
    must_grant(s->a, &fixed);
    party_request(s->a, &request);
    assert_int_equal(request.status, HF_OK);
    assert_int_equal(batch[0].answer, HF_RENEWAL_RENEWED);
    assert_int_equal(batch[1].answer, HF_RENEWAL_GONE);
    assert_int_equal(batch[2].answer, HF_RENEWAL_HELD);
    release(s->a, &held);
    release(s->a, &fixed);
}

#define MANY 2000

static void many_at_once(suite_state *s)
{
    hf_claim   *claims = calloc(MANY, sizeof *claims);
    hf_renewal *batch = calloc(MANY, sizeof *batch);
    char (*names)[24] = calloc(MANY, sizeof *names);
    hf_request request = {.verb = HF_VERB_RENEW, .renew.renewals = batch, .renew.count = MANY};

    for (size_t i = 0; i < MANY; i++) {
        snprintf(names[i], sizeof names[i], "many:%zu", i);
        claims[i] = claim_first(&kind_mutex, names[i]);
        claims[i].lease_ms = 600000; /* acquiring all of them may take minutes on a slow disk */
        must_grant(s->a, &claims[i]);
        batch[i] = (hf_renewal){&claims[i], 900000, 77};
    }
    request.deadline_us = hf__after_ms(hf__now_us(), 60000);
    party_request(s->a, &request);
    assert_int_equal(request.status, HF_OK);
    for (size_t i = 0; i < MANY; i++) {
        assert_int_equal(batch[i].answer, HF_RENEWAL_RENEWED);
        assert_true(release(s->a, &claims[i]).found);
    }
    free(names);
    free(batch);
    free(claims);
}

static void empty_batch(suite_state *s)
{
    hf_request request = {.verb = HF_VERB_RENEW, .renew.renewals = NULL, .renew.count = 0};

    party_request(s->a, &request);
    assert_int_equal(request.status, HF_OK);
}

const suite_entry suite_renew[] = {
    {"11: a renewal extends", renewal_extends, true},
    {"11: a renewal never shortens", renewal_never_shortens, true},
    {"a renewal with lease 0 changes nothing", zero_lease_changes_nothing, true},
    {"11: an expired claim is not renewed", expired_is_gone, true},
    {"a renewal needs no mark", without_the_mark, true},
    {"another claim's grant is not renewed", unknown_claim_is_gone, true},
    {"a released claim is not renewed", released_is_gone, true},
    {"8: each claim of a batch has its own result", each_claim_has_its_own_result, false},
    {"a large batch is renewed", many_at_once, false, .is_long = true},
    {"an empty batch succeeds", empty_batch, false},
    {NULL, NULL, false},
};

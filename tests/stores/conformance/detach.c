/* SPDX-License-Identifier: MIT */
/* Grants that outlive their client: contracts 19 and 20. */
#include "stores/conformance/suite.h"

#define TOKEN_MS INT64_C(600000)

static hf_verdict ask(party *p, int verb, hf_claim *claim)
{
    hf_request request = {.verb = verb, .claim = claim};

    must_succeed(p, &request);
    return request.verdict;
}

/* Detaches a grant of `a`. Returns the claim as a token carries it. */
static hf_claim detach(suite_state *s, hf_claim claim, int64_t lease_ms, hf_verdict *verdict)
{
    claim.lease_ms = lease_ms;
    *verdict = ask(s->a, HF_VERB_DETACH, &claim);
    claim.note = "";
    claim.detached = true;
    claim.origin = party_store(s->a)->env->client;
    return claim;
}

static hf_claim granted(suite_state *s)
{
    hf_claim claim = claim_first(s->kind != NULL ? s->kind : &kind_mutex, fresh_name());

    claim.fence = must_grant(s->a, &claim);
    return claim;
}

static void assert_lease(hf_verdict verdict, int64_t lease_ms)
{
    assert_true(verdict.found);
    assert_in_range(verdict.lease_ms, lease_ms - LONG_MS, lease_ms + LONG_MS);
}

static void assert_listed(party *p, const hf_claim *claim, bool detached)
{
    listing l;

    list_name(p, claim->name, claim->name_len, &l);
    assert_int_equal(l.held, 1);
    assert_true(entry_is(&l.entries[0], claim));
    assert_int_equal(l.entries[0].detached, detached);
    assert_string_equal(l.entries[0].holder.note, "the-note");
}

static void assert_gone(party *p, hf_claim *token)
{
    assert_false(ask(p, HF_VERB_ATTACH, token).found);
    assert_int_equal(renew(p, token, TOKEN_MS), HF_RENEWAL_GONE);
    assert_false(release(p, token).found);
}

static void another_client_attaches_renews_and_releases(suite_state *s)
{
    hf_claim   claim = granted(s), other = claim_second(s->kind, claim.name), token;
    hf_verdict verdict;

    assert_listed(s->b, &claim, false);
    token = detach(s, claim, TOKEN_MS, &verdict);
    assert_lease(verdict, TOKEN_MS);
    party_close(s->a);
    s->a = party_open(s->spec, "");
    must_wait(s->a, &other);
    assert_lease(ask(s->b, HF_VERB_ATTACH, &token), TOKEN_MS);
    assert_int_equal(renew(s->b, &token, 0), HF_RENEWAL_HELD);
    assert_int_equal(renew(s->b, &token, 2 * TOKEN_MS), HF_RENEWAL_RENEWED);
    assert_int_equal(renew(s->b, &token, LONG_MS), HF_RENEWAL_RENEWED);
    assert_lease(ask(s->a, HF_VERB_ATTACH, &token), 2 * TOKEN_MS);
    assert_listed(s->b, &claim, true);
    assert_true(release(s->b, &token).found);
    assert_true(enter(s->a, &other, LONG_MS / 2, NULL));
    assert_gone(s->b, &token);
    assert_true(release(s->a, &other).found);
}

static void the_old_claim_works_after_a_lost_reply(suite_state *s)
{
    hf_claim   claim = granted(s), token;
    hf_verdict verdict;

    detach(s, claim, TOKEN_MS, &verdict);
    token = detach(s, claim, TOKEN_MS, &verdict);
    assert_lease(verdict, TOKEN_MS);
    assert_int_equal(renew(s->a, &claim, LONG_MS), HF_RENEWAL_RENEWED);
    assert_lease(ask(s->b, HF_VERB_ATTACH, &token), TOKEN_MS);
    assert_true(release(s->a, &claim).found);
    assert_gone(s->b, &token);
}

static void a_broken_grant_cannot_be_detached(suite_state *s)
{
    hf_claim   claim = granted(s);
    hf_verdict verdict;

    assert_int_equal(break_claims(s->b, claim.name, NULL), 1);
    detach(s, claim, TOKEN_MS, &verdict);
    assert_false(verdict.found);
    assert_holds(s->b, claim.name, 0, 0);
    assert_false(release(s->a, &claim).found);
}

static void a_break_ends_a_detached_grant(suite_state *s)
{
    hf_verdict verdict;
    hf_claim   token = detach(s, granted(s), TOKEN_MS, &verdict);

    assert_int_equal(break_claims(s->b, token.name, NULL), 1);
    assert_gone(s->b, &token);
}

static void its_lease_ends_a_detached_grant(suite_state *s)
{
    hf_claim   claim = claim_first(&kind_mutex, fresh_name()), other = claim_new_id(claim), token;
    int64_t    ends_us = ends_after(SHORT_MS);
    hf_verdict verdict;

    claim.lease_ms = SHORT_MS;
    if (!grant_short_lease(s, &claim, &claim.fence))
        return;
    token = detach(s, claim, SHORT_MS, &verdict);
    if (!verdict.found && too_late(s, ends_us))
        return;
    assert_true(verdict.found);
    assert_true(enter(s->b, &other, LONG_MS / 2, NULL));
    assert_gone(s->b, &token);
    assert_true(release(s->b, &other).found);
}

static void a_store_without_tokens_says_why(suite_state *s)
{
    assert_true((party_caps(s->a) & HF_CAP_DETACH) != 0 || party_store(s->a)->lacks != NULL);
}

const suite_entry suite_detach[] = {
    {"20: another client attaches renews and releases", another_client_attaches_renews_and_releases, true,
     HF_CAP_DETACH},
    {"19: the old claim works after a lost reply", the_old_claim_works_after_a_lost_reply, false, HF_CAP_DETACH},
    {"19: a broken grant cannot be detached", a_broken_grant_cannot_be_detached, false, HF_CAP_DETACH},
    {"19: a break ends a detached grant", a_break_ends_a_detached_grant, false, HF_CAP_DETACH},
    {"19: its lease ends a detached grant", its_lease_ends_a_detached_grant, false, HF_CAP_DETACH},
    {"19: a store without tokens says why", a_store_without_tokens_says_why, false, 0},
    {NULL, NULL, false, 0},
};

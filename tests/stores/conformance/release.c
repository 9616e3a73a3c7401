/* SPDX-License-Identifier: MIT */
/* Releases: contract rules 4 and 12, keeping a name after its release, and admitting the next waiter. */
#include <string.h>

#include "stores/conformance/suite.h"

static void granted_once(suite_state *s)
{
    hf_claim one = claim_first(s->kind, fresh_name());

    must_grant(s->a, &one);
    assert_true(release(s->a, &one).found);
    assert_holds(s->b, one.name, 0, 0);
    assert_false(release(s->a, &one).found);
}

static void unknown_claim(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    one = claim_first(s->kind, name), unknown = claim_first(s->kind, name);

    assert_false(release(s->a, &unknown).found);
    must_grant(s->a, &one);
    assert_false(release(s->b, &unknown).found);
    assert_true(holds_claim(s->b, &one, true));
}

static void queued_claim(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    one = claim_first(s->kind, name), two = claim_second(s->kind, name);

    must_grant(s->a, &one);
    must_wait(s->b, &two);
    assert_true(release(s->b, &two).found || !has_queue_entries(s));
    assert_holds(s->a, name, 1, 0);
}

/* The attempt's reply was lost, so the claim has no mark. */
static void claim_in_doubt(suite_state *s)
{
    hf_claim one = claim_first(s->kind, fresh_name());

    must_grant(s->a, &one);
    one.cookie = 0;
    assert_true(release(s->a, &one).found);
    assert_holds(s->b, one.name, 0, 0);
}

static void expired_counts_as_not_found(suite_state *s)
{
    hf_claim one = claim_first(s->kind, fresh_name());

    one.lease_ms = SHORT_MS;
    if (!grant_short_lease(s, &one, NULL))
        return;
    wait_for_expiry(s, &one, SHORT_MS);
    assert_false(release(s->a, &one).found);
    assert_holds(s->b, one.name, 0, 0);
}

static void late_release_leaves_the_next_alone(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    one = claim_first(s->kind, name), two = claim_second(s->kind, name);
    int64_t     ends_us = ends_after(SHORT_MS);

    one.lease_ms = SHORT_MS;
    if (!grant_short_lease(s, &one, NULL))
        return;
    if (!waits_behind_short_lease(s, ends_us, s->b, &two))
        return;
    wait_for_expiry(s, &one, SHORT_MS);
    must_grant(s->b, &two);
    assert_false(release(s->a, &one).found);
    assert_int_equal(renew(s->b, &two, LONG_MS), HF_RENEWAL_RENEWED);
}

static void release_admits_next_waiter(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    one = claim_first(s->kind, name), two = claim_second(s->kind, name);

    must_grant(s->a, &one);
    must_wait(s->b, &two);
    release(s->a, &one);
    if (hands_over(s))
        assert_true(holds_claim(s->a, &two, true));
    must_grant(s->b, &two);
    assert_true(holds_claim(s->a, &two, true));
}

static void kept_for_a_while(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    one = claim_first(s->kind, name), two = claim_second(s->kind, name);
    hf_verdict  v;
    int64_t     ends_us;

    if (!(party_caps(s->a) & HF_CAP_KEEP))
        return;
    must_grant(s->a, &one);
    ends_us = ends_after(SHORT_MS * 4);
    assert_true(release_keep(s->a, &one, SHORT_MS * 4).found);
    v = attempt(s->b, &two, true);
    if (too_late(s, ends_us))
        return;
    assert_int_equal(v.answer, HF_REFUSED);
    assert_in_range(v.again_ms, 1, SHORT_MS * 4 + 1);
    wait_for_expiry(s, &one, SHORT_MS * 4);
    must_grant(s->b, &two);
}

/* A kept claim no longer depends on its client, except on a store with HF_CAP_LINGER. */
static void kept_beyond_its_client(suite_state *s)
{
    const char *name = fresh_name();
    party      *gone = party_open(s->spec, "gone");
    hf_claim    one = claim_first(s->kind, name), two = claim_second(s->kind, name);

    must_grant(gone, &one);
    if (party_caps(s->a) & HF_CAP_KEEP)
        release_keep(gone, &one, LONG_MS);
    party_close(gone);
    if (party_caps(s->a) & HF_CAP_LINGER)
        must_grant(s->b, &two);
    else if (party_caps(s->a) & HF_CAP_KEEP)
        assert_int_equal(attempt(s->b, &two, false).answer, HF_REFUSED);
}

/* Contract rule 3. A renewal or an attempt arrives after the release was answered. The id is dead, and the name
 * becomes free on time. */
static void kept_is_not_revived(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    one = claim_first(s->kind, name), two = claim_second(s->kind, name);
    hf_request  late = {.verb = HF_VERB_ATTEMPT, .claim = &one, .attempt.queue = true};
    hf_verdict  v;
    int64_t     ends_us;

    if (!(party_caps(s->a) & HF_CAP_KEEP))
        return;
    must_grant(s->a, &one);
    ends_us = ends_after(SHORT_MS * 6);
    assert_true(release_keep(s->a, &one, SHORT_MS * 6).found);
    assert_int_equal(renew(s->a, &one, LONG_MS), HF_RENEWAL_GONE);
    assert_int_equal(renew(s->a, &one, 0), HF_RENEWAL_GONE);
    party_request(s->a, &late);
    v = attempt(s->b, &two, true);
    if (too_late(s, ends_us))
        return;
    assert_false(late.status == HF_OK && late.verdict.answer == HF_GRANTED);
    assert_int_equal(v.answer, HF_REFUSED);
    assert_in_range(v.holder.left_ms, 1, SHORT_MS * 6);
    wait_for_expiry(s, &one, SHORT_MS * 6);
    must_grant(s->b, &two);
}

static void waiter_cannot_be_kept(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    one = claim_first(s->kind, name), two = claim_second(s->kind, name);

    must_grant(s->a, &one);
    must_wait(s->b, &two);
    release_keep(s->b, &two, LONG_MS);
    assert_holds(s->a, name, 1, 0);
}

static void downgrade_admits_no_writer(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    writer = claim_first(&kind_rw, name), next = claim_first(&kind_rw, name), reader = writer;

    reader.mode = HF_MODE_SHARED;
    reader = claim_new_id(reader);
    must_grant(s->a, &writer);
    must_wait(s->b, &next);
    assert_true(release_shared(s->a, &writer).found);
    writer.mode = HF_MODE_SHARED;
    must_wait(s->b, &next); /* the waiting writer is not admitted */
    assert_true(holds_claim(s->b, &writer, true));
    assert_int_equal(renew(s->a, &writer, LONG_MS), HF_RENEWAL_RENEWED);
    if (has_queue_entries(s))
        must_wait(s->b, &reader); /* behind the writer that waits */
    assert_true(release(s->a, &writer).found);
    must_grant(s->b, &next);
}

static void downgrade_admits_readers(suite_state *s)
{
    const char *name = fresh_name();
    hf_claim    writer = claim_first(&kind_rw, name), reader = claim_first(&kind_rw, name), more;

    reader.mode = HF_MODE_SHARED;
    must_grant(s->a, &writer);
    must_wait(s->b, &reader);
    release_shared(s->a, &writer);
    must_grant(s->b, &reader);
    more = claim_new_id(reader);
    must_grant(s->b, &more);
    assert_holds(s->a, name, 3, 0);
}

static void expired_writer_cannot_downgrade(suite_state *s)
{
    hf_claim writer = claim_first(&kind_rw, fresh_name());

    writer.lease_ms = SHORT_MS;
    if (!grant_short_lease(s, &writer, NULL))
        return;
    wait_for_expiry(s, &writer, SHORT_MS);
    assert_false(release_shared(s->a, &writer).found);
    assert_holds(s->b, writer.name, 0, 0);
}

const suite_entry suite_release[] = {
    {"4: a grant is released once", granted_once, true},
    {"4: an unknown claim is not found", unknown_claim, true},
    {"4: a queued claim leaves the queue", queued_claim, true},
    {"4: a claim in doubt is released", claim_in_doubt, true},
    {"4: an expired claim counts as not found", expired_counts_as_not_found, true},
    {"4: a late release leaves the next holder alone", late_release_leaves_the_next_alone, true},
    {"a release admits the next waiter", release_admits_next_waiter, true},
    {"keep: the name stays taken for keep_ms", kept_for_a_while, true},
    {"3: keep: a late renewal or attempt revives nothing", kept_is_not_revived, true},
    {"keep: the claim outlives its client", kept_beyond_its_client, true},
    {"keep: a waiter is not kept", waiter_cannot_be_kept, true},
    {"12: a downgrade admits no writer", downgrade_admits_no_writer, false, HF_CAP_RW},
    {"12: a downgrade admits readers", downgrade_admits_readers, false, HF_CAP_RW},
    {"12: an expired writer cannot downgrade", expired_writer_cannot_downgrade, false, HF_CAP_RW},
    {NULL, NULL, false},
};

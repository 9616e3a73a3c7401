/* SPDX-License-Identifier: MIT */
/* Locks as Lease objects: names, other programs' fields and holders, deletion, sizes and the sweep. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/time/clock.h"
#include "lease_fixture.h"
#include "stores/kubernetes/lease/calls.h"
#include "stores/kubernetes/lease/object.h"

#define HOUR_MS 3600000

static void hold_as_client_go(const char *name, int duration_s, const char *year)
{
    lease_edit(name,
               "{'spec': {'holderIdentity': 'go', 'leaseDurationSeconds': %d, "
               "'renewTime': '%s-01-01T00:00:00.000000Z'}}",
               duration_s, year);
}

static json_int_t duration_of(const char *name)
{
    return json_integer_value(lease_member(name, "spec", "leaseDurationSeconds", NULL));
}

static void the_lease_shows_the_holder(void **state)
{
    hf_claim claim = mutex_claim("shown.example", HOUR_MS);
    int64_t  begun_us = hf__now_us();

    (void)state;
    must_grant(a, &claim);
    assert_non_null(strstr(lease_holder(claim.name), "the-host_the-program_"));
    assert_in_range(duration_of(claim.name), 3603, 3604 + 2 * (hf__now_us() - begun_us) / HF_US_PER_S);
    release(a, &claim);
    assert_string_equal(lease_holder(claim.name), "");
}

static void a_name_cannot_pose_as_the_hash_of_another(void **state)
{
    char     hashed[HF__LEASE_NAME_SIZE];
    hf_claim claim = mutex_claim("Orders/42", HOUR_MS);

    (void)state;
    hf__lease_name(hashed, claim.name);
    assert_memory_equal(hashed, "orders-42.hf-", 13);
    must_grant(a, &claim);
    assert_non_null(lease_get(hashed));
    assert_int_equal(one_shot(hashed), HF_GRANTED);
}

/* client-go takes no notice of a change that is only in an annotation. */
static void a_renewal_changes_the_spec(void **state)
{
    hf_claim claim = mutex_claim("renewed", HOUR_MS);
    json_t  *before;

    (void)state;
    must_grant(a, &claim);
    before = json_incref(lease_member(claim.name, "spec", "renewTime", NULL));
    sleep_ms(2100);
    assert_int_equal(renew(a, &claim, HOUR_MS), HF_RENEWAL_RENEWED);
    assert_true(strncmp(json_string_value(before),
                        json_string_value(lease_member(claim.name, "spec", "renewTime", NULL)), 19) < 0);
    json_decref(before);
}

static int put_for_ten_seconds(hf_store *store, const hf__record *record, const hf__moment *at, hf__record *stored,
                               hf__record_deadline deadline, hf_error *err)
{
    int status = real->put(store, record, at, stored, deadline, err);

    stored->time.sent_us -= 10 * HF_US_PER_S;
    return status;
}

/* The renewal may show the same second as the slow write. client-go then counts from that write. */
static void the_duration_covers_a_slow_reply(void **state)
{
    hf_claim claim = mutex_claim("slow", HOUR_MS);

    (void)state;
    one_shot(claim.name);
    spied.put = put_for_ten_seconds;
    must_grant(a, &claim);
    assert_int_equal(renew(a, &claim, HOUR_MS), HF_RENEWAL_RENEWED);
    assert_true(duration_of(claim.name) >= 3603 + 10);
}

static void the_fields_of_others_stay(void **state)
{
    hf_claim claim = mutex_claim("shared", HOUR_MS);

    (void)state;
    must_grant(a, &claim);
    lease_edit(claim.name, "{'metadata': {'labels': {'team': 'x'}, 'annotations': {'why': 'y', 'nul': '\\u0000'}}}");
    assert_int_equal(renew(a, &claim, HOUR_MS), HF_RENEWAL_RENEWED);
    assert_true(release(a, &claim).found);
    assert_string_equal(json_string_value(lease_member(claim.name, "metadata", "labels", "team")), "x");
    assert_string_equal(json_string_value(lease_member(claim.name, "metadata", "annotations", "why")), "y");
}

/* Without the uid, the server would create the Lease again from the renewal. */
static void a_deleted_lease_is_lost(void **state)
{
    hf_claim claim = mutex_claim("deleted", HOUR_MS);

    (void)state;
    must_grant(a, &claim);
    lease_delete(claim.name);
    assert_int_equal(renew(a, &claim, HOUR_MS), HF_RENEWAL_GONE);
    assert_false(release(a, &claim).found);
    assert_null(lease_get(claim.name));
}

static void fences_rise_across_deletions(void **state)
{
    int64_t last = 0;

    (void)state;
    for (int i = 0; i < 20; i++) {
        hf_claim claim = mutex_claim("fenced", HOUR_MS);
        int64_t  fence;
        wall_offset_us = (i % 3 - 1) * INT64_C(86400) * HF_US_PER_S;
        fence = must_grant(i % 2 ? a : b, &claim);
        assert_true(fence > last);
        last = fence;
        lease_delete(claim.name);
    }
}

static void a_deletion_wakes_the_waiter_and_does_not_cancel_it(void **state)
{
    hf_claim   holder = mutex_claim("vanishing", HOUR_MS), waiter = claim_new_id(holder);
    hf_request again = {
        .verb = HF_VERB_ATTEMPT, .claim = &waiter, .attempt.queue = true, .attempt.place_until_us = HF_NEVER_US};

    (void)state;
    must_grant(b, &holder);
    must_wait(a, &waiter);
    watch(a, &waiter);
    release_keep(b, &holder, HOUR_MS / 10); /* its notification shows that the stream is open */
    assert_true(party_await(a, &waiter, 0, WAIT_MS));
    must_wait(a, &waiter);
    watch(a, &waiter);
    lease_delete(holder.name);
    assert_true(party_await(a, &waiter, 1, WAIT_MS));
    must_succeed(a, &again);
    assert_int_equal(again.verdict.answer, HF_GRANTED);
}

static void lease_replace(const char *name)
{
    lease_edit(name, "{'metadata': {'annotations': null}, 'spec': null}");
}

static void a_waiter_waits_for_an_erased_holder(void **state)
{
    static void (*const erase[])(const char *) = {lease_delete, lease_replace};

    (void)state;
    for (int i = 0; i < 4; i++) {
        hf_claim holder = mutex_claim("erased", HOUR_MS), waiter = claim_new_id(holder);
        int64_t  fence = must_grant(b, &holder);

        must_wait(a, &waiter);
        erase[i % 2](holder.name);
        must_wait(a, &waiter);
        assert_int_equal(one_shot(holder.name), HF_REFUSED);
        assert_int_equal(renew(b, &holder, HOUR_MS), HF_RENEWAL_GONE);
        must_wait(a, &waiter);
        if (i < 2)
            assert_false(release(b, &holder).found);
        else
            assert_int_equal(break_claims(b, holder.name, NULL), 1);
        assert_true(must_grant(a, &waiter) > fence);
        release(a, &waiter);
    }
}

static void an_erased_holder_expires(void **state)
{
    hf_claim waiter = mutex_claim("erased-leader", HOUR_MS);
    int64_t  earliest_us = ends_after(3000);

    (void)state;
    hold_as_client_go(waiter.name, 3, "2001");
    attempt(a, &waiter, true);
    lease_delete(waiter.name);
    assert_true(enter(a, &waiter, WAIT_MS, NULL));
    assert_true(hf__now_us() >= earliest_us);
}

static void a_newcomer_keeps_the_grant_of_an_erased_name(void **state)
{
    hf_claim holder = mutex_claim("newcomer", HOUR_MS), waiter = claim_new_id(holder), newcomer = claim_new_id(holder);

    (void)state;
    must_grant(b, &holder);
    must_wait(a, &waiter);
    lease_delete(holder.name);
    assert_holds(a, holder.name, 0, 0);
    must_grant(b, &newcomer);
    must_wait(a, &waiter);
    assert_int_equal(renew(b, &newcomer, HOUR_MS), HF_RENEWAL_RENEWED);
    release(b, &newcomer);
    must_wait(a, &waiter);
    release(b, &holder);
    must_grant(a, &waiter);
}

/* `a` last saw the holder alive. */
static void a_release_and_the_sweep_leave_nothing_to_wait_for(void **state)
{
    hf_claim holder = mutex_claim("tidied", HOUR_MS), waiter = claim_new_id(holder), next = claim_new_id(holder);

    (void)state;
    must_grant(b, &holder);
    must_wait(a, &waiter);
    release(a, &waiter);
    release(b, &holder);
    lease_delete(holder.name);
    must_grant(a, &next);
}

static void a_foreign_holder_blocks_whatever_its_clock_says(void **state)
{
    hf_claim waiter = mutex_claim("foreign", HOUR_MS);
    json_t  *spec;
    listing  l;

    (void)state;
    hold_as_client_go(waiter.name, 3600, "2001");
    spec = json_incref(json_object_get(lease_get(waiter.name), "spec"));
    assert_int_equal(one_shot(waiter.name), HF_REFUSED);
    assert_string_equal(attempt(a, &waiter, true).holder.host, "go");
    assert_true(json_equal(spec, json_object_get(lease_get(waiter.name), "spec")));
    list_name(b, waiter.name, waiter.name_len, &l);
    assert_true(l.count == 2 && l.held == 1 && l.entries[0].fence == 0);
    watch(a, &waiter);
    lease_edit(waiter.name, "{'spec': {'holderIdentity': ''}}");
    assert_true(party_await(a, &waiter, 0, WAIT_MS));
    must_grant(a, &waiter);
    json_decref(spec);
}

static void a_dead_foreign_holder_expires_for_one_shots(void **state)
{
    int64_t earliest_us = ends_after(2000);

    (void)state;
    hold_as_client_go("dead", 2, "2099");
    WAIT_UNTIL(one_shot("dead") == HF_GRANTED);
    assert_true(hf__now_us() >= earliest_us);
    hold_as_client_go("dead", 3600, "2099");
    assert_int_equal(break_claims(a, "dead", NULL), 1);
    assert_string_equal(lease_holder("dead"), "");
    lease_edit("no-duration", "{'spec': {'holderIdentity': 'go'}}");
    assert_int_equal(one_shot("no-duration"), HF_GRANTED);
}

static void without_managed_fields_only_a_waiter_sees_the_expiry(void **state)
{
    hf_claim waiter = mutex_claim("unmanaged", HOUR_MS);
    int64_t  earliest_us;

    (void)state;
    hold_as_client_go(waiter.name, 1, "2001");
    lease_edit(waiter.name, "{'metadata': {'managedFields': [{}]}}");
    sleep_ms(4100);
    assert_int_equal(one_shot(waiter.name), HF_REFUSED);
    earliest_us = ends_after(1000);
    assert_true(enter(a, &waiter, WAIT_MS, NULL));
    assert_true(hf__now_us() >= earliest_us);
}

/* A paused leader of client-go empties the field of its successor. */
static void an_emptied_holder_frees_nothing(void **state)
{
    hf_claim claim = mutex_claim("emptied", HOUR_MS);

    (void)state;
    must_grant(a, &claim);
    lease_edit(claim.name, "{'spec': {'holderIdentity': ''}}");
    assert_int_equal(one_shot(claim.name), HF_REFUSED);
    assert_int_equal(renew(a, &claim, HOUR_MS), HF_RENEWAL_RENEWED);
    assert_non_null(strstr(lease_holder(claim.name), "the-host"));
}

static void an_ousted_holder_is_told_and_blocks_until_then(void **state)
{
    hf_claim claim = mutex_claim("ousted", HOUR_MS), waiter = claim_new_id(claim);

    (void)state;
    must_grant(a, &claim);
    hold_as_client_go(claim.name, 3600, "2001");
    must_wait(b, &waiter);
    lease_edit(claim.name, "{'spec': {'holderIdentity': ''}}");
    must_wait(b, &waiter);
    assert_int_equal(renew(a, &claim, HOUR_MS), HF_RENEWAL_GONE);
    assert_false(release(a, &claim).found);
    must_grant(b, &waiter);
}

static bool ignore_entry(const hf_entry *entry, void *arg)
{
    (void)entry;
    (void)arg;
    return true;
}

static void an_unreadable_record_is_refused(void **state)
{
    static const char *const texts[] = {
        "x", "{\\'format\\':2}",
        "{\\'format\\':1,\\'name\\':\\'other\\',\\'ticket\\':0,\\'writes\\':[],\\'claims\\':[]}"};
    hf_claim   claim = mutex_claim("damaged", HOUR_MS);
    hf_request breaking = {.verb = HF_VERB_BREAK, .name = claim.name, .name_len = claim.name_len};
    hf_request listing_all = {.verb = HF_VERB_LIST, .list.each = ignore_entry};

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        lease_edit(claim.name, "{'metadata': {'annotations': {'holdfast/record': '%s'}}}", texts[i]);
        must_fail(a, &claim, HF_EREFUSED, "of the Lease damaged is damaged");
    }
    party_request(a, &breaking);
    assert_int_equal(breaking.status, HF_EREFUSED);
    party_request(a, &listing_all);
    assert_int_equal(listing_all.status, HF_EREFUSED);
}

static void a_full_record_refuses_claims_and_takes_a_result(void **state)
{
    static const hf_once_terms terms = {.keep_ms = HOUR_MS};
    static const char          result[HF_RESULT_MAX];
    char                       note[96] = "";
    hf_claim                   holder = mutex_claim("full", HOUR_MS), waiter = holder;
    hf_request                 request = {.verb = HF_VERB_ATTEMPT, .claim = &waiter, .attempt.queue = true};

    hf_request complete = {.verb = HF_VERB_RELEASE,
                           .claim = &holder,
                           .release.complete = true,
                           .release.result = result,
                           .release.result_len = sizeof result};
    int        waiters = -1;

    (void)state;
    holder.once = &terms;
    must_grant(a, &holder);
    waiter.note = memset(note, '\n', sizeof note - 1);
    for (; request.status == HF_OK; waiters++) {
        waiter = claim_new_id(waiter);
        request.deadline_us = 0;
        party_request(a, &request);
    }
    assert_in_range(waiters, 200, 210);
    must_fail(a, &waiter, HF_EEXHAUSTED, "no room for more");
    assert_int_equal(renew(a, &holder, HOUR_MS), HF_RENEWAL_RENEWED);
    must_succeed(a, &complete);
    assert_true(complete.verdict.found);
    lease_delete(holder.name);
}

static void a_lease_that_others_have_filled_is_refused(void **state)
{
    hf_claim claim = mutex_claim("filled", HOUR_MS);

    (void)state;
    lease_edit(claim.name, "{'metadata': {'annotations': {'big': '%0*d'}}}", 256 * 1024 - 100, 0);
    must_fail(a, &claim, HF_EEXHAUSTED, "the Lease is too large");
    lease_delete(claim.name);
}

static void a_missing_namespace_is_named(void **state)
{
    suite_spec spec = lease_spec;
    hf_claim   claim = mutex_claim("homeless", HOUR_MS);
    char      *url = strdup(spec.url), *query = strchr(url, '?');
    party     *p;

    (void)state;
    memcpy(query - 4, "none", 4);
    spec.url = url;
    p = party_open(&spec, "");
    must_fail(p, &claim, HF_EREFUSED, "create the namespace");
    party_close(p);
    free(url);
}

static void make_overdue(const char *name)
{
    lease_edit(name, "{'metadata': {'labels': {'" HF__LEASE_IDLE_LABEL "': '1'}}}");
}

/* The sweep goes by name, so it has passed the others when it deletes "swept-z". */
static void only_idle_leases_of_holdfast_are_swept(void **state)
{
    static const hf_once_terms terms = {.keep_ms = HOUR_MS};
    static const char *const   kept[] = {"swept-held", "swept-done", "swept-taken", "swept-recent", "swept-theirs"};
    hf_claim                   held = mutex_claim(kept[0], HOUR_MS), done = mutex_claim(kept[1], HOUR_MS), trigger;
    hf_request                 complete = {.verb = HF_VERB_RELEASE, .claim = &done, .release.complete = true};

    (void)state;
    done.once = &terms;
    must_grant(b, &held);
    must_grant(b, &done);
    must_succeed(b, &complete);
    one_shot(kept[2]);
    hold_as_client_go(kept[2], 3600, "2001");
    one_shot(kept[3]);
    lease_edit(kept[4], "{'spec': {}}");
    one_shot(kept[4]);
    assert_null(lease_member(kept[4], "metadata", "labels", HF__LEASE_IDLE_LABEL));
    one_shot("swept-z");
    for (int i = 0; i < 3; i++)
        make_overdue(kept[i]);
    make_overdue("swept-z");
    trigger = mutex_claim("trigger", HOUR_MS);
    must_grant(a, &trigger);
    WAIT_UNTIL(lease_get("swept-z") == NULL);
    for (size_t i = 0; i < sizeof kept / sizeof kept[0]; i++)
        assert_non_null(lease_get(kept[i]));
}

static void a_deletion_spares_a_lease_that_was_taken_meanwhile(void **state)
{
    hf_claim   claim = mutex_claim("retaken", HOUR_MS);
    hf__record idle = {.count = 0};
    hf_error   err;

    (void)state;
    one_shot(claim.name);
    assert_int_equal(hf__lease_get(admin, claim.name, &idle, (hf__record_deadline){ends_after(WAIT_MS)}, &err), HF_OK);
    must_grant(a, &claim);
    assert_int_equal(hf__lease_delete(admin, &idle, ends_after(WAIT_MS), &err), HF_OK);
    assert_int_equal(renew(a, &claim, HOUR_MS), HF_RENEWAL_RENEWED);
    hf__record_finish(&idle);
}

int main(int argc, char **argv)
{
    static const struct CMUnitTest tests[] = {
        LEASE_CASE(the_lease_shows_the_holder),
        LEASE_CASE(a_name_cannot_pose_as_the_hash_of_another),
        LEASE_CASE(a_renewal_changes_the_spec),
        LEASE_CASE(the_duration_covers_a_slow_reply),
        LEASE_CASE(the_fields_of_others_stay),
        LEASE_CASE(a_deleted_lease_is_lost),
        LEASE_CASE(fences_rise_across_deletions),
        LEASE_CASE(a_deletion_wakes_the_waiter_and_does_not_cancel_it),
        LEASE_CASE(a_waiter_waits_for_an_erased_holder),
        LEASE_CASE(an_erased_holder_expires),
        LEASE_CASE(a_newcomer_keeps_the_grant_of_an_erased_name),
        LEASE_CASE(a_release_and_the_sweep_leave_nothing_to_wait_for),
        LEASE_CASE(a_foreign_holder_blocks_whatever_its_clock_says),
        LEASE_CASE(a_dead_foreign_holder_expires_for_one_shots),
        LEASE_CASE(without_managed_fields_only_a_waiter_sees_the_expiry),
        LEASE_CASE(an_emptied_holder_frees_nothing),
        LEASE_CASE(an_ousted_holder_is_told_and_blocks_until_then),
        LEASE_CASE(an_unreadable_record_is_refused),
        LEASE_CASE(a_full_record_refuses_claims_and_takes_a_result),
        LEASE_CASE(a_lease_that_others_have_filled_is_refused),
        LEASE_CASE(a_missing_namespace_is_named),
        LEASE_CASE(only_idle_leases_of_holdfast_are_swept),
        LEASE_CASE(a_deletion_spares_a_lease_that_was_taken_meanwhile),
    };

    return lease_tests_run(argc, argv, tests, sizeof tests / sizeof tests[0]);
}

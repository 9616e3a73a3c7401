/* SPDX-License-Identifier: MIT */
/* The record layer on a real API server: races, lost and late writes, clocks, watches, and the cost in requests. */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "base/time/clock.h"
#include "lease_fixture.h"
#include "stores/kubernetes/record/state.h"

#define HOUR_MS 3600000
#define DAY_US (INT64_C(86400) * HF_US_PER_S)
#define RACERS 8

/* ---- Races ------------------------------------------------------------------------------------------------------- */

typedef struct racer {
    party     *p;
    hf_claim   claim;
    hf_request request;
    pthread_t  thread;
} racer;

static void *race(void *arg)
{
    racer *r = arg;

    r->request = (hf_request){.verb = HF_VERB_ATTEMPT, .claim = &r->claim, .deadline_us = ends_after(WAIT_MS)};
    party_request(r->p, &r->request);
    return NULL;
}

/* Even rounds race to create the Lease, and odd ones to update it. */
static void a_race_has_one_winner(void **state)
{
    racer racers[RACERS];

    (void)state;
    for (int i = 0; i < RACERS; i++)
        racers[i].p = party_open(&lease_spec, "racer");
    for (int round = 0; round < 20; round++) {
        int winners = 0;
        for (int i = 0; i < RACERS; i++) {
            racers[i].claim = mutex_claim("race", HOUR_MS);
            assert_int_equal(pthread_create(&racers[i].thread, NULL, race, &racers[i]), 0);
        }
        for (int i = 0; i < RACERS; i++) {
            pthread_join(racers[i].thread, NULL);
            winners += racers[i].request.verdict.answer == HF_GRANTED;
            assert_int_equal(racers[i].request.status, HF_OK);
        }
        assert_int_equal(winners, 1);
        if (round % 2 == 0)
            break_claims(b, "race", NULL);
        else
            lease_delete("race");
    }
    for (int i = 0; i < RACERS; i++)
        party_close(racers[i].p);
}

static int rival_attempts;

/* A new waiter tries to write just before each write of the holder. */
static int put_behind_a_waiter(hf_store *store, const hf__record *record, const hf__moment *at, hf__record *stored,
                               hf__record_deadline deadline, hf_error *err)
{
    hf_claim waiter = mutex_claim("crowded", HOUR_MS);
    int      status;

    must_wait(b, &waiter);
    if (++rival_attempts == 5)
        stopped_us += (HOUR_MS / 2 + 1000) * HF_US_PER_MS;
    assert_true(rival_attempts < 10);
    status = real->put(store, record, at, stored, deadline, err);
    stored->time.date_us = record->time.date_us; /* or a slow server would seem to have jumped from the stopped clock */
    return status;
}

static void waiters_make_way_for_an_overdue_renewal(void **state)
{
    hf_claim   holder = mutex_claim("crowded", HOUR_MS), waiter = claim_new_id(holder);
    hf_renewal renewal = {.claim = &holder, .lease_ms = HOUR_MS};
    hf_request request = {
        .verb = HF_VERB_RENEW, .renew.renewals = &renewal, .renew.count = 1, .deadline_us = ends_after(HOUR_MS)};

    (void)state;
    ((hf_store_env *)(uintptr_t)party_store(a)->env)->watchdog_ms = HOUR_MS;
    stopped_us = hf__now_us();
    must_grant(a, &holder);
    spied.put = put_behind_a_waiter;
    must_succeed(a, &request);
    assert_int_equal(renewal.answer, HF_RENEWAL_RENEWED);
    assert_int_equal(rival_attempts, 6);
    assert_int_equal(attempt(b, &waiter, true).place, 6); /* the sixth waiter was not queued, but the next one is */
}

static struct {
    pthread_t   releaser;
    atomic_int  attempts; /* their writes so far */
    atomic_bool released;
    int         at_first, at_last;
} slow;

/* The write takes longer than a release waits for its turn. */
static int put_slowly(hf_store *store, const hf__record *record, const hf__moment *at, hf__record *stored,
                      hf__record_deadline deadline, hf_error *err)
{
    bool releases = pthread_equal(pthread_self(), slow.releaser);

    slow.attempts += !releases;
    if (releases && slow.at_first == 0)
        slow.at_first = slow.attempts;
    sleep_ms(slow.released ? 0 : 1500);
    if (releases)
        slow.at_last = slow.attempts;
    return real->put(store, record, at, stored, deadline, err);
}

static void *queue_up(void *arg)
{
    racer *r = arg;

    r->request = (hf_request){
        .verb = HF_VERB_ATTEMPT, .claim = &r->claim, .attempt.queue = true, .deadline_us = ends_after(HOUR_MS)};
    party_request(a, &r->request);
    return NULL;
}

static void a_release_goes_before_its_clients_attempts_on_a_slow_server(void **state)
{
    hf_claim   holder = mutex_claim("slow", HOUR_MS);
    hf_request releasing = {.verb = HF_VERB_RELEASE, .claim = &holder, .deadline_us = ends_after(HOUR_MS)};
    racer      racers[RACERS];

    (void)state;
    must_grant(a, &holder);
    slow.releaser = pthread_self();
    spied.put = put_slowly;
    for (int i = 0; i < RACERS; i++) {
        racers[i].claim = claim_new_id(holder);
        assert_int_equal(pthread_create(&racers[i].thread, NULL, queue_up, &racers[i]), 0);
    }
    while (atomic_load(&slow.attempts) == 0)
        sleep_ms(1);
    must_succeed(a, &releasing);
    slow.released = true;
    for (int i = 0; i < RACERS; i++)
        pthread_join(racers[i].thread, NULL);
    assert_in_range(slow.at_last - slow.at_first, 0, 2); /* one attempt may be under way, and lose its first race */
}

/* ---- Lost and late writes ---------------------------------------------------------------------------------------- */

static hf_claim successor;

/* The reply is lost, and the client sends the write again. Meanwhile `successor` is granted, if there is one. */
static int put_twice(hf_store *store, const hf__record *record, const hf__moment *at, hf__record *stored,
                     hf__record_deadline deadline, hf_error *err)
{
    real->put(store, record, at, stored, deadline, err);
    hf__record_finish(stored);
    if (successor.name != NULL)
        must_grant(b, &successor);
    return real->put(store, record, at, stored, deadline, err);
}

static void a_write_that_loses_against_its_copy_has_succeeded(void **state)
{
    hf_claim claim = mutex_claim("twice", HOUR_MS), broken = claim_new_id(claim);

    (void)state;
    spied.put = put_twice;
    must_grant(a, &claim);
    assert_true(release(a, &claim).found);
    must_grant(b, &broken);
    successor = claim_new_id(claim);
    assert_int_equal(break_claims(a, claim.name, NULL), 1);
    assert_true(holds_claim(b, &successor, true));
}

/* Like an admission webhook that discards the change. */
static int put_nothing(hf_store *store, const hf__record *record, const hf__moment *at, hf__record *stored,
                       hf__record_deadline deadline, hf_error *err)
{
    (void)at;
    return real->get(store, record->name, stored, deadline, err);
}

static void a_write_that_the_server_discards_grants_nothing(void **state)
{
    hf_claim claim = mutex_claim("discarded", HOUR_MS);

    (void)state;
    one_shot(claim.name);
    spied.put = put_nothing;
    must_fail(a, &claim, HF_EREFUSED, "not stored it");
}

static hf__record delayed;
static hf__moment delayed_at;

static int put_later(hf_store *store, const hf__record *record, const hf__moment *at, hf__record *stored,
                     hf__record_deadline deadline, hf_error *err)
{
    (void)store, (void)stored, (void)deadline;
    assert_true(hf__record_copy(&delayed, record));
    delayed_at = *at;
    spied.put = real->put;
    snprintf(err->text, sizeof err->text, "no reply");
    return HF_EUNREACHABLE;
}

/* The attempt's write arrives after the claim's release. Returns the status of that write. */
static int write_after_the_release(const char *name)
{
    hf_claim   claim = mutex_claim(name, HOUR_MS);
    hf_request undo = {.verb = HF_VERB_RELEASE, .claim = &claim, .release.unanswered = true};
    hf__record stored = {.count = 0};
    hf_error   err;
    int        status;

    spied.put = put_later;
    must_fail(a, &claim, HF_EUNREACHABLE, "no reply");
    must_succeed(a, &undo);
    status =
        real->put(party_store(a), &delayed, &delayed_at, &stored, (hf__record_deadline){ends_after(WAIT_MS)}, &err);
    hf__record_finish(&stored);
    hf__record_finish(&delayed);
    return status;
}

static void a_late_write_grants_nothing(void **state)
{
    (void)state;
    assert_int_equal(write_after_the_release("late"), HF_OK); /* the creation */
    assert_holds(b, "late", 0, 0);
    assert_int_equal(write_after_the_release("late"), HF__RECORD_CHANGED);
    assert_holds(b, "late", 0, 0);
}

/* ---- Clocks ------------------------------------------------------------------------------------------------------ */

static void one_shots_do_not_trust_their_wall_clocks(void **state)
{
    hf_claim live = mutex_claim("live", HOUR_MS), dead = mutex_claim("dead", 1500);
    int64_t  earliest_us = ends_after(dead.lease_ms);

    (void)state;
    wall_offset_us = -DAY_US;
    must_grant(a, &live);
    wall_offset_us = DAY_US;
    assert_int_equal(one_shot(live.name), HF_REFUSED);
    must_grant(a, &dead);
    wall_offset_us = -DAY_US;
    WAIT_UNTIL(one_shot(dead.name) == HF_GRANTED);
    assert_true(hf__now_us() >= earliest_us);
}

static int64_t date_error_us;

static int get_with_a_wrong_date(hf_store *store, const char *name, hf__record *record, hf__record_deadline deadline,
                                 hf_error *err)
{
    int status = real->get(store, name, record, deadline, err);

    record->time.date_us += date_error_us;
    return status;
}

static void a_lease_is_written_again_after_the_servers_clock_has_jumped(void **state)
{
    hf_claim claim = mutex_claim("jumped", HOUR_MS);

    (void)state;
    one_shot(claim.name);
    date_error_us = -DAY_US;
    spied.get = get_with_a_wrong_date;
    must_grant(a, &claim);
    assert_int_equal(writes, 2);
    assert_int_equal(one_shot(claim.name), HF_REFUSED);
}

/* The client remembers the record with a time from before the server's clock was set back. */
static void nothing_expires_by_a_remembered_time(void **state)
{
    hf_claim holder = mutex_claim("set-back", HOUR_MS), rival = claim_new_id(holder);

    (void)state;
    must_grant(b, &holder);
    date_error_us = DAY_US;
    spied.get = get_with_a_wrong_date;
    assert_holds(a, holder.name, 0, 0);
    date_error_us = 0;
    assert_int_equal(attempt(a, &rival, false).answer, HF_REFUSED);
}

/* A stream's version has no time. It gets that of the last reply, which may be from before a deletion. */
static int get_with_an_earlier_time(hf_store *store, const char *name, hf__record *record, hf__record_deadline deadline,
                                    hf_error *err)
{
    int status = real->get(store, name, record, deadline, err);

    record->time.date_us -= 30 * HF_US_PER_S;
    record->time.sent_us -= 30 * HF_US_PER_S;
    return status;
}

static void no_first_fence_comes_from_a_remembered_time(void **state)
{
    hf_claim first = mutex_claim("reborn", HOUR_MS), second = claim_new_id(first);
    int64_t  fence = must_grant(b, &first);

    (void)state;
    lease_delete(first.name);
    lease_edit(first.name, "{'spec': {}}");
    spied.get = get_with_an_earlier_time;
    assert_holds(a, first.name, 0, 0);
    spied.get = real->get;
    assert_true(must_grant(a, &second) > fence);
}

/* ---- Watches ----------------------------------------------------------------------------------------------------- */

/* The first stream starts at a version that the server has forgotten. */
static void *watch_too_old(hf_store *store, const char *name)
{
    if (++watches > 1)
        return real->watch_open(store, name);
    return hf__kube_watch_new(admin, "resourceVersion=1");
}

static void assert_gone_for_version_1(void)
{
    hf__kube_watch *stream = hf__kube_watch_new(admin, "resourceVersion=1");
    json_t         *event;
    hf_error        err;

    assert_int_equal(hf__kube_watch_next(stream, ends_after(WAIT_MS), &event, &err), HF_OK);
    assert_int_equal(json_integer_value(json_object_get(json_object_get(event, "object"), "code")), 410);
    json_decref(event);
    hf__kube_watch_free(stream);
}

/* Waits behind `b` until the first stream has failed. Then the release must be noticed long before the next retry. */
static void wait_through_a_failed_stream(const char *name)
{
    hf_claim holder = mutex_claim(name, HOUR_MS), waiter = claim_new_id(holder);
    unsigned seen;

    must_grant(b, &holder);
    must_wait(a, &waiter);
    watch(a, &waiter);
    assert_true(party_await(a, &waiter, 0, WAIT_MS));
    must_wait(a, &waiter);
    seen = party_notifications(a, &waiter);
    watch(a, &waiter);
    release(b, &holder);
    assert_true(party_await(a, &waiter, seen, WAIT_MS));
    must_grant(a, &waiter);
}

static void a_waiter_survives_410_gone(void **state)
{
    (void)state;
    assert_gone_for_version_1();
    spied.watch_open = watch_too_old;
    wait_through_a_failed_stream("gone");
    assert_int_equal(watches, 2);
}

static int refuse_stream(void *stream, hf__record *record, int64_t until_us)
{
    (void)stream, (void)record, (void)until_us;
    return HF_EREFUSED;
}

static void a_waiter_without_the_right_to_watch_polls(void **state)
{
    (void)state;
    spied.watch_next = refuse_stream;
    wait_through_a_failed_stream("unwatched");
    assert_int_equal(watches, 1);
}

static void many_names_share_one_stream(void **state)
{
    enum { NAMES = 12 };
    char     names[NAMES][16];
    hf_claim holders[NAMES], waiters[NAMES];

    (void)state;
    for (int i = 0; i < NAMES; i++) {
        snprintf(names[i], sizeof names[i], "Many/%d", i);
        holders[i] = mutex_claim(names[i], HOUR_MS);
        waiters[i] = claim_new_id(holders[i]);
        must_grant(b, &holders[i]);
        must_wait(a, &waiters[i]);
        watch(a, &waiters[i]);
    }
    for (int i = 0; i < NAMES; i++) {
        assert_int_equal(party_notifications(a, &waiters[i]), 0);
        release(b, &holders[i]);
        assert_true(party_await(a, &waiters[i], 0, WAIT_MS));
    }
    assert_int_equal(watches, 5);
}

static hf_claim *leaving, *observer;

/* The holder leaves, and the stream reports that, before the reply to the waiter's write is read. */
static int put_with_a_slow_reply(hf_store *store, const hf__record *record, const hf__moment *at, hf__record *stored,
                                 hf__record_deadline deadline, hf_error *err)
{
    int status = real->put(store, record, at, stored, deadline, err);

    release(b, leaving);
    assert_true(party_await(a, observer, 0, WAIT_MS));
    return status;
}

static void a_slow_reply_does_not_hide_a_newer_version(void **state)
{
    hf_claim holder = claim_counted("overtaken", 2, 2), first = claim_counted(holder.name, 2, 1);
    hf_claim second = claim_new_id(first);

    (void)state;
    holder.lease_ms = first.lease_ms = second.lease_ms = HOUR_MS;
    leaving = &holder;
    observer = &first;
    must_grant(b, &holder);
    must_wait(a, &first);
    watch(a, &first);
    spied.put = put_with_a_slow_reply;
    must_wait(a, &second);
    watch(a, &second);
    assert_int_equal(party_notifications(a, &second), 1);
}

/* ---- Costs ------------------------------------------------------------------------------------------------------- */

static void assert_cost(const char *what, int expected_reads, int expected_writes)
{
    print_message("requests of %s: %d GET, %d PUT\n", what, reads, writes);
    assert_int_equal(reads, expected_reads);
    assert_int_equal(writes, expected_writes);
    reads = writes = 0;
}

static void lock_and_unlock(party *p, const char *name)
{
    hf_claim claim = mutex_claim(name, HOUR_MS);

    must_grant(p, &claim);
    assert_true(release(p, &claim).found);
}

static void requests_per_pair(void **state)
{
    (void)state;
    lock_and_unlock(b, "existing");
    lock_and_unlock(a, "new");
    assert_cost("a pair that creates the Lease", 1, 3);
    lock_and_unlock(a, "new");
    assert_cost("a repeated pair", 0, 2);
    lock_and_unlock(a, "existing");
    assert_cost("a client's first pair", 1, 2);
    lock_and_unlock(b, "existing");
    lock_and_unlock(a, "existing");
    assert_cost("a pair after another client's", 1, 3);
}

static void requests_of_a_distant_once(void **state)
{
    static const hf_once_terms terms = {.keep_ms = HOUR_MS};
    hf_claim fresh = mutex_claim("distant-new", HOUR_MS), taken = mutex_claim("distant-taken", HOUR_MS);
    hf_claim rival = claim_new_id(taken);

    (void)state;
    fresh.once = taken.once = &terms;
    ((hf__record_store *)party_store(a))->opened.sent_us -= WAIT_MS * HF_US_PER_MS;
    must_grant(a, &fresh);
    assert_cost("a distant once on a new name", 0, 2);
    must_grant(b, &rival);
    assert_int_equal(attempt(a, &taken, false).answer, HF_REFUSED);
    assert_cost("a distant once on a taken name", 1, 1);
}

static bool count_entry(const hf_entry *entry, void *arg)
{
    *(int *)arg += entry->name_len > 6 && memcmp(entry->name, "batch-", 6) == 0;
    return true;
}

/* More names than a page of a listing has. */
static void requests_of_a_batch(void **state)
{
    enum { NAMES = 210 };
    static char       names[NAMES][16];
    static hf_claim   claims[NAMES];
    static hf_renewal renewals[NAMES];
    int               listed = 0;
    hf_request        renewing = {.verb = HF_VERB_RENEW, .renew.renewals = renewals, .renew.count = NAMES};
    hf_request        listing_all = {.verb = HF_VERB_LIST, .list.each = count_entry, .list.arg = &listed};

    (void)state;
    for (int i = 0; i < NAMES; i++) {
        snprintf(names[i], sizeof names[i], "batch-%d", i);
        claims[i] = mutex_claim(names[i], HOUR_MS);
        renewals[i] = (hf_renewal){&claims[i], HOUR_MS};
        must_grant(a, &claims[i]);
    }
    writes = 0;
    renewing.deadline_us = listing_all.deadline_us = ends_after(4 * WAIT_MS);
    must_succeed(a, &renewing);
    for (int i = 0; i < NAMES; i++)
        assert_int_equal(renewals[i].answer, HF_RENEWAL_RENEWED);
    assert_int_equal(writes, NAMES);
    must_succeed(b, &listing_all);
    assert_int_equal(listed, NAMES);
}

enum { FAR_NAMES = 3 };
static atomic_int writes_begun;

static int put_with_the_others(hf_store *store, const hf__record *record, const hf__moment *at, hf__record *stored,
                               hf__record_deadline deadline, hf_error *err)
{
    writes_begun++;
    for (int64_t until_us = ends_after(WAIT_MS / 10); writes_begun < FAR_NAMES; sleep_ms(1))
        if (hf__now_us() > until_us)
            return HF_EUNREACHABLE;
    return real->put(store, record, at, stored, deadline, err);
}

static void distant_renewals_run_side_by_side(void **state)
{
    static const char *const names[FAR_NAMES] = {"far-0", "far-1", "far-2"};
    hf_claim                 claims[FAR_NAMES];
    hf_renewal               renewals[FAR_NAMES];
    hf_request               renewing = {.verb = HF_VERB_RENEW, .renew.renewals = renewals, .renew.count = FAR_NAMES};

    (void)state;
    for (int i = 0; i < FAR_NAMES; i++) {
        claims[i] = mutex_claim(names[i], HOUR_MS);
        renewals[i] = (hf_renewal){&claims[i], HOUR_MS};
        must_grant(a, &claims[i]);
    }
    ((hf__record_store *)party_store(a))->opened.sent_us -= 300 * HF_US_PER_MS;
    spied.put = put_with_the_others;
    renewing.deadline_us = ends_after(WAIT_MS);
    must_succeed(a, &renewing);
    for (int i = 0; i < FAR_NAMES; i++)
        assert_int_equal(renewals[i].answer, HF_RENEWAL_RENEWED);
}

static void requests_of_an_idle_waiter(void **state)
{
    hf_claim holder = mutex_claim("idle", HOUR_MS), waiter = claim_new_id(holder);

    (void)state;
    must_grant(b, &holder);
    assert_int_equal(attempt(a, &waiter, true).again_ms, HOUR_MS / 3);
    watch(a, &waiter);
    assert_cost("joining the queue", 1, 1);
    for (int i = 0; i < 10; i++) {
        sleep_ms(100);
        assert_int_equal(renew(b, &holder, HOUR_MS), HF_RENEWAL_RENEWED);
    }
    assert_int_equal(party_notifications(a, &waiter), 0);
    assert_cost("a waiter during ten renewals of the holder", 0, 0);
    release(b, &holder);
    assert_true(party_await(a, &waiter, 0, WAIT_MS));
    must_grant(a, &waiter);
    assert_cost("taking over", 0, 1);
    assert_int_equal(watches, 1);
}

int main(int argc, char **argv)
{
    static const struct CMUnitTest tests[] = {
        LEASE_CASE(a_race_has_one_winner),
        LEASE_CASE(waiters_make_way_for_an_overdue_renewal),
        LEASE_CASE(a_release_goes_before_its_clients_attempts_on_a_slow_server),
        LEASE_CASE(a_write_that_loses_against_its_copy_has_succeeded),
        LEASE_CASE(a_write_that_the_server_discards_grants_nothing),
        LEASE_CASE(a_late_write_grants_nothing),
        LEASE_CASE(one_shots_do_not_trust_their_wall_clocks),
        LEASE_CASE(a_lease_is_written_again_after_the_servers_clock_has_jumped),
        LEASE_CASE(nothing_expires_by_a_remembered_time),
        LEASE_CASE(no_first_fence_comes_from_a_remembered_time),
        LEASE_CASE(a_waiter_survives_410_gone),
        LEASE_CASE(a_waiter_without_the_right_to_watch_polls),
        LEASE_CASE(many_names_share_one_stream),
        LEASE_CASE(a_slow_reply_does_not_hide_a_newer_version),
        LEASE_CASE(requests_per_pair),
        LEASE_CASE(requests_of_a_distant_once),
        LEASE_CASE(requests_of_a_batch),
        LEASE_CASE(distant_renewals_run_side_by_side),
        LEASE_CASE(requests_of_an_idle_waiter),
    };

    return lease_tests_run(argc, argv, tests, sizeof tests / sizeof tests[0]);
}

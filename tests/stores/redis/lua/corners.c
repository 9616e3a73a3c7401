/* SPDX-License-Identifier: MIT */
/*
 * Corner cases of the Lua scripts: keys that another client or a late request has changed. Each test creates such a
 * state directly. Exclusion must hold, every key must expire, and no dead claim may block a waiter.
 */
#include <stdio.h>
#include <string.h>

#include "base/id.h"
#include "base/time/clock.h"
#include "lib/redis_server.h"
#include "stores/conformance/suite.h"

extern const hf_store_ops hf__redis_ops;

static redis_server *server;
static suite_spec    spec;

static int start_server(void **state)
{
    (void)state;
    server = redis_start(NULL);
    spec = (suite_spec){"redis", &hf__redis_ops, redis_url(server)};
    return 0;
}

static int stop_server(void **state)
{
    (void)state;
    redis_end(server);
    return 0;
}

static suite_state *scenario_begin(void)
{
    static suite_state s;

    redis_do(server, "FLUSHALL");
    s = (suite_state){.a = party_open(&spec, "a"), .b = party_open(&spec, "b"), .spec = &spec};
    return &s;
}

static void scenario_end(suite_state *s)
{
    party_close(s->a);
    party_close(s->b);
}

static hf_claim claim_rw(const char *name, int mode)
{
    hf_claim claim = claim_first(&kind_rw, name);

    claim.mode = mode;
    return claim;
}

/* An attempt that may fail. */
static hf_request try_attempt(party *p, hf_claim *claim)
{
    hf_request request = {.verb = HF_VERB_ATTEMPT, .claim = claim, .attempt.queue = true};

    party_request(p, &request);
    return request;
}

/* The attempt was sent twice, and its second copy arrives after the downgrade. */
static void a_late_write_attempt_after_a_downgrade_is_rejected(void **state)
{
    suite_state *s = scenario_begin();
    hf_claim     one = claim_rw("turned", HF_MODE_EXCLUSIVE), late, reader = claim_rw("turned", HF_MODE_SHARED);
    hf_claim     holder = claim_first(&kind_mutex, "other"), waiter = claim_first(&kind_mutex, "other");

    (void)state;
    must_grant(s->b, &holder);
    must_wait(s->a, &waiter); /* makes client a subscribe */
    watch(s->a, &waiter);
    for (int i = 0; i < 2000 && redis_channels(server) == 0; i++)
        sleep_ms(5);
    assert_true(redis_channels(server) > 0);
    must_grant(s->a, &one);
    late = one;
    assert_true(release_shared(s->a, &one).found);
    one.mode = HF_MODE_SHARED;
    assert_int_equal(try_attempt(s->a, &late).status, HF_EUNREACHABLE);
    assert_int_equal(redis_int(server, "EXISTS holdfast_wake:{turned}"), 0);
    must_grant(s->b, &reader);
    release(s->b, &reader);
    assert_true(release(s->a, &one).found);
    reader = claim_new_id(reader);
    must_grant(s->b, &reader);
    unwatch(s->a, &waiter);
    scenario_end(s);
}

/* The lock's TTL was removed. The reader must last as long as the writer would have. */
static void a_downgrade_restores_a_removed_ttl(void **state)
{
    suite_state *s = scenario_begin();
    hf_claim     one = claim_rw("endless", HF_MODE_EXCLUSIVE), other = claim_rw("endless", HF_MODE_EXCLUSIVE);

    (void)state;
    must_grant(s->a, &one);
    redis_do(server, "PERSIST endless");
    assert_true(release_shared(s->a, &one).found);
    one.mode = HF_MODE_SHARED;
    sleep_ms(20);
    must_wait(s->b, &other);
    assert_true(redis_pttl(server, "endless") > 0);
    assert_int_equal(renew(s->a, &one, LONG_MS), HF_RENEWAL_RENEWED);
    assert_true(release(s->a, &one).found);
    must_grant(s->b, &other);
    scenario_end(s);
}

/* A Redisson reader's watchdog has shortened the shared TTL. The key must last as long as the reported lease. */
static void a_repeated_read_attempt_reports_no_more_than_the_ttl(void **state)
{
    suite_state *s = scenario_begin();
    hf_claim     one = claim_rw("cut", HF_MODE_SHARED);

    (void)state;
    one.lease_ms = 60000;
    must_grant(s->a, &one);
    redis_do(server, "PEXPIRE cut 30000");
    one.lease_ms = 10000;
    hf_verdict verdict = attempt(s->a, &one, true);
    assert_int_equal(verdict.answer, HF_GRANTED);
    assert_true(verdict.lease_ms >= 10000);
    assert_true(redis_pttl(server, "cut") > verdict.lease_ms - 5000);
    scenario_end(s);
}

/* Waiters die while the lock stays held. New waiters remove their entries. */
static void dead_waiters_of_a_read_write_lock_are_pruned(void **state)
{
    enum { DEAD = 150, MORE = 64 };
    suite_state *s = scenario_begin();
    hf_claim     holder = claim_rw("crowd", HF_MODE_EXCLUSIVE);

    (void)state;
    must_grant(s->b, &holder);
    for (int i = 0; i < DEAD + MORE; i++) {
        hf_claim dead = claim_rw("crowd", i % 2 ? HF_MODE_EXCLUSIVE : HF_MODE_SHARED);
        must_wait(s->a, &dead);
        if (i + 1 == DEAD)
            sleep_ms(1200); /* recent entries are kept, because their client may still be subscribing */
    }
    assert_true(redis_int(server, "ZCARD holdfast_wake:{crowd}") <= MORE);
    scenario_end(s);
}

/* The key with the permit count was evicted or deleted. */
static void permits_can_be_broken_without_their_counter(void **state)
{
    suite_state *s = scenario_begin();
    hf_claim     one = claim_counted("counted", 3, 2), all = claim_counted("counted", 5, 5);

    (void)state;
    must_grant(s->a, &one);
    redis_do(server, "DEL counted");
    assert_int_equal(break_claims(s->b, "counted", NULL), 1);
    assert_int_not_equal(redis_pttl(server, "counted"), -1);
    must_grant(s->b, &all);
    scenario_end(s);
}

/* Redisson's addPermits removes the TTL of the counter, but not the TTL of the permits. */
static void permits_last_as_long_as_their_reported_lease(void **state)
{
    suite_state *s = scenario_begin();
    hf_claim     one = claim_counted("added", 3, 1), two = claim_counted("added", 3, 1);

    (void)state;
    must_grant(s->a, &one);
    redis_do(server, "PERSIST added");
    redis_do(server, "PEXPIRE {added}:timeout 1000");
    must_grant(s->b, &two);
    assert_true(redis_pttl(server, "{added}:timeout") > LONG_MS - 5000);
    redis_do(server, "PEXPIRE {added}:timeout 1000");
    must_grant(s->b, &two);
    assert_true(redis_pttl(server, "{added}:timeout") > LONG_MS - 5000);
    redis_do(server, "PEXPIRE {added}:timeout 1000");
    assert_int_equal(renew(s->b, &two, LONG_MS + 5000), HF_RENEWAL_RENEWED);
    assert_true(redis_pttl(server, "{added}:timeout") > LONG_MS - 5000);
    assert_int_equal(redis_pttl(server, "added"), -1);
    scenario_end(s);
}

static void a_short_lease_does_not_shorten_other_permits(void **state)
{
    enum { DAY_MS = 86400000 };
    suite_state *s = scenario_begin();
    hf_claim     days = claim_counted("days", 3, 1), seconds = claim_counted("days", 3, 1);

    (void)state;
    days.lease_ms = INT64_C(10) * DAY_MS;
    must_grant(s->a, &days);
    for (int i = 0; i < 2; i++) { /* the second round repeats the attempt */
        must_grant(s->b, &seconds);
        assert_int_equal(renew(s->b, &seconds, LONG_MS), HF_RENEWAL_RENEWED);
        assert_true(redis_pttl(server, "{days}:timeout") > INT64_C(9) * DAY_MS);
        assert_true(redis_pttl(server, "days") > INT64_C(9) * DAY_MS);
        assert_true(redis_pttl(server, "holdfast_holders:{days}") > INT64_C(9) * DAY_MS);
    }
    scenario_end(s);
}

/* Rule 14 of the store contract. A waiter with a long lease retries rarely, and its id must still be dead then. */
static void the_tombstone_of_a_broken_waiter_lasts_for_its_lease(void **state)
{
    suite_state *s = scenario_begin();
    hf_claim     one = claim_first(&kind_mutex, "long"), two = claim_second(&kind_mutex, "long");
    char         hex[HF_ID_HEX];

    (void)state;
    one.lease_ms = two.lease_ms = 600000;
    must_grant(s->a, &one);
    must_wait(s->b, &two);
    hf__id_hex(&two.id, hex);
    assert_int_equal(break_claims(s->a, "long", hex), 1);
    assert_true(redis_int(server, "PTTL holdfast_dead:{long}:%s", hex) > 590000);
    assert_true(release(s->a, &one).found);
    scenario_end(s);
}

/* The stored fence cannot be incremented. */
static void an_invalid_fence_prevents_a_grant(void **state)
{
    static const char *const values[] = {"abc", "99999999999999999999", "9007199254740993", "1e300", "inf"};
    suite_state             *s = scenario_begin();
    const suite_kind *const  kinds[] = {&kind_mutex, &kind_rw, &kind_semaphore};

    (void)state;
    for (size_t i = 0; i < sizeof values / sizeof values[0]; i++) {
        for (size_t k = 0; k < 3; k++) {
            hf_claim one = claim_first(kinds[k], "fenced");
            redis_do(server, "SET redisson_lock_token:{fenced} %s", values[i]);
            hf_request request = try_attempt(s->a, &one);
            assert_int_equal(request.status, HF_EREFUSED);
            assert_non_null(strstr(request.err.text, "holds something else"));
            assert_int_equal(redis_int(server, "EXISTS fenced"), 0);
            assert_string_equal(redis_text(server, "GET redisson_lock_token:{fenced}"), values[i]);
            redis_do(server, "FLUSHALL");
        }
    }
    scenario_end(s);
}

static int64_t next_fence(party *p)
{
    hf_claim claim = claim_first(&kind_mutex, "fenced");
    int64_t  fence = must_grant(p, &claim);

    release(p, &claim);
    assert_int_equal(redis_int(server, "GET redisson_lock_token:{fenced}"), fence);
    return fence;
}

static void a_fence_rises_and_keeps_its_ttl_whatever_the_last_one_was(void **state)
{
    static const char key[] = "redisson_lock_token:{fenced}";
    suite_state      *s = scenario_begin();
    long long         first = next_fence(s->a), hour_us = 3600000000;

    (void)state;
    redis_do(server, "SET %s %lld PX 60000", key, first - hour_us);
    assert_true(next_fence(s->a) > first);
    assert_true(redis_pttl(server, key) > 80000000);
    redis_do(server, "SET %s %lld PX 900000000", key, first + hour_us);
    assert_int_equal(next_fence(s->a), first + hour_us + 1);
    assert_true(redis_pttl(server, key) > 800000000);
    redis_do(server, "SET %s 7", key); /* RFencedLock's counter */
    for (int i = 0; i < 2; i++) {
        assert_true(next_fence(s->a) > first);
        assert_int_equal(redis_pttl(server, key), -1);
    }
    scenario_end(s);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_late_write_attempt_after_a_downgrade_is_rejected),
        cmocka_unit_test(a_downgrade_restores_a_removed_ttl),
        cmocka_unit_test(a_repeated_read_attempt_reports_no_more_than_the_ttl),
        cmocka_unit_test(dead_waiters_of_a_read_write_lock_are_pruned),
        cmocka_unit_test(permits_can_be_broken_without_their_counter),
        cmocka_unit_test(permits_last_as_long_as_their_reported_lease),
        cmocka_unit_test(a_short_lease_does_not_shorten_other_permits),
        cmocka_unit_test(the_tombstone_of_a_broken_waiter_lasts_for_its_lease),
        cmocka_unit_test(an_invalid_fence_prevents_a_grant),
        cmocka_unit_test(a_fence_rises_and_keeps_its_ttl_whatever_the_last_one_was),
    };
    return cmocka_run_group_tests_name("redis, corners", tests, start_server, stop_server);
}

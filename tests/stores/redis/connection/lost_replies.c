/* SPDX-License-Identifier: MIT */
/* Replies that are lost, truncated or late. The server must never keep a grant that the client does not know about. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "stores/redis/fixture.h"

/* Sums the hold counts in a Redisson hash, which are all fields except `mode`. Returns -1 if the key does not exist. */
static int64_t hold_count(const char *name)
{
    redisReply *reply = redis_query(server, "HGETALL %s", name);
    int64_t     count = -1;

    assert_non_null(reply);
    for (size_t i = 0; reply->type == REDIS_REPLY_ARRAY && i + 1 < reply->elements; i += 2)
        if (strcmp(reply->element[i]->str, "mode") != 0)
            count = (count < 0 ? 0 : count) + atoll(reply->element[i + 1]->str);
    freeReplyObject(reply);
    return count;
}

/* Uses each lock once, so that the server has cached the scripts and the next reply is not NOSCRIPT. */
static void open_and_warm_up(all_kinds *all)
{
    all_kinds_open(all, proxied_url(), 0);
    all_kinds_acquire(all, 2000, HF_OK);
    all_kinds_release(all);
}

/* The reply comes after the server timeout. The repeated attempt finds its own grant. */
static void an_acquire_repeated_after_a_timeout_holds_once(void **state)
{
    all_kinds all;

    (void)state;
    open_and_warm_up(&all);
    redis_do(server, "CLIENT PAUSE %d ALL", TIMEOUT_MS + 250);
    all_kinds_acquire(&all, SOON_MS, HF_OK);
    for (int kind = 0; kind < KIND_SEMAPHORE; kind++)
        assert_int_equal(hold_count(kind_names[kind]), 1);
    all_kinds_release(&all);
    for (int kind = 0; kind < KIND_COUNT; kind++)
        must_become_free(kind_names[kind]);
    all_kinds_close(&all);
}

/* The server runs the first attempts, but the proxy drops their replies. */
static void an_acquire_repeated_after_lost_replies_holds_once(void **state)
{
    (void)state;
    hf_client *client = open_proxied();

    for (int kind = 0; kind < KIND_COUNT; kind++) {
        hf_lock *lock = lock_of_kind(client, kind, "job", 0);
        must_acquire(lock, 2000);
        must_release(lock);
        int      rule = proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_CUT, .times = 3});
        hf_grant grant = must_acquire(lock, 10000);
        assert_true(proxy_hits(server_proxy, rule) >= 1);
        assert_in_range(grant.left_ms, 1, grant.lease_ms);
        if (kind != KIND_SEMAPHORE)
            assert_int_equal(hold_count("job"), 1);
        proxy_remove(server_proxy, rule);
        must_release(lock);
        must_become_free("job");
        hf_free(lock);
    }
    must_close(client);
}

static void *acquire_nowait(void *arg)
{
    acquirer *a = arg;

    a->status = hf_acquire(a->lock, HF_NOWAIT, &a->grant, &a->err);
    return NULL;
}

/* The grant that remains on the server cannot be re-entered, and the client removes it soon. */
static void a_grant_whose_release_was_lost_is_not_reentered(void **state)
{
    (void)state;
    hf_client *client = open_proxied();
    hf_lock   *lock = must_mutex(client, "job", NULL);

    must_acquire(lock, 2000);
    int rule = proxy_add(server_proxy, &(proxy_rule){.way = PROXY_UP, .what = PROXY_SWALLOW});
    int status = hf_release(lock, NULL);
    assert_status(HF_EUNREACHABLE, status);
    acquirer a = {.lock = lock};
    assert_int_equal(pthread_create(&a.thread, NULL, acquire_nowait, &a), 0);
    acquirer_join(&a);
    assert_true(a.status != HF_OK);
    assert_status(HF_NOT_OWNER, hf_release(lock, NULL));
    proxy_remove(server_proxy, rule);
    proxy_drop(server_proxy, PROXY_RST);
    must_be_acquirable(KIND_MUTEX, "job"); /* the lease is 30 s */
    hf_free(lock);
    must_close(client);
}

/* The reply to a release is lost. The repeated release finds nothing, which must not become HF_NOT_OWNER or HF_LOST. */
static void a_repeated_release_reports_no_loss(void **state)
{
    (void)state;
    hf_client *client = open_proxied();

    for (int kind = 0; kind < KIND_COUNT; kind++) {
        hf_lock *lock = lock_of_kind(client, kind, "job", 0);
        for (int times = 1; times <= 2; times++) {
            must_acquire(lock, 2000);
            int rule = proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_CUT, .times = times});
            hf_error err;
            int      status = hf_release(lock, &err);
            if (status != HF_EUNREACHABLE)
                assert_status_err(HF_OK, status, &err);
            proxy_remove(server_proxy, rule);
            must_become_free("job");
            assert_status(HF_NOT_OWNER, hf_release(lock, NULL));
        }
        hf_free(lock);
    }
    assert_status(HF_OK, hf_close(client, 2000));
}

/* The server granted the lock, but the caller gave up. The client releases it long before the lease ends. */
static void the_grant_of_a_failed_acquire_is_released(void **state)
{
    all_kinds all;

    (void)state;
    open_and_warm_up(&all);
    int     rule = proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_SWALLOW});
    int64_t from = now_ms();
    all_kinds_acquire(&all, HF_NOWAIT, HF_EUNREACHABLE);
    assert_true(now_ms() - from < IN_TIME_MS);
    proxy_remove(server_proxy, rule);
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        must_become_free(kind_names[kind]);
        must_be_acquirable(kind, kind_names[kind]);
    }
    all_kinds_close(&all);
}

/* Requests arrive but all replies are lost, so no new connection completes its handshake. The client must send the
 * undo on the old connection, after the attempt. */
static void an_unanswered_acquire_is_undone_on_the_old_connection(void **state)
{
    all_kinds all;

    (void)state;
    open_and_warm_up(&all);
    proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_SWALLOW});
    all_kinds_acquire(&all, HF_NOWAIT, HF_EUNREACHABLE);
    for (int kind = 0; kind < KIND_COUNT; kind++)
        must_become_free(kind_names[kind]);
    proxy_clear(server_proxy);
    proxy_drop(server_proxy, PROXY_RST);
    all_kinds_close(&all);
}

static void cancelling_an_attempt_in_flight_leaves_no_claim(void **state)
{
    (void)state;
    hf_client *client = open_proxied();
    hf_lock   *lock = must_mutex(client, "job", NULL);
    uint64_t   rng = 10;

    must_acquire(lock, 2000);
    must_release(lock);
    for (int i = 0; i < 20; i++) {
        acquirer   a;
        proxy_rule fault = {.way = i % 2 ? PROXY_UP : PROXY_DOWN, .what = PROXY_DELAY, .delay_ms = 60};
        int        rule = proxy_add(server_proxy, &fault);
        acquirer_start(&a, lock, 5000, 0);
        sleep_us(rng_below(&rng, 80000));
        hf_cancel(lock);
        acquirer_join(&a);
        assert_true(a.status == HF_OK || a.status == HF_CANCELLED);
        if (a.status == HF_OK) /* the cancel came too late and applies to the next acquire */
            hf_acquire(lock, HF_NOWAIT, NULL, NULL);
        hf_release(lock, NULL);
        proxy_remove(server_proxy, rule);
        must_become_free("job");
    }
    hf_free(lock);
    must_close(client);
}

/* ---- connections that are cut at any byte ---- */

/*
 * Acquires, renews and releases a lock while the proxy cuts the connection after `bytes` in one direction. Each call
 * must succeed or report an unreachable server, and the name must become free.
 */
static void cycle_with_a_cut(hf_client *client, int kind, int direction, int64_t bytes, int end)
{
    hf_lock   *lock = lock_of_kind(client, kind, "cut", 5000);
    hf_error   err;
    proxy_rule fault = {.way = direction, .what = PROXY_CUT, .bytes = bytes, .end = end, .times = 1};
    int        rule = proxy_add(server_proxy, &fault);
    int        status = hf_acquire(lock, 1500, NULL, &err);

    if (status == HF_OK) {
        int renewed = hf_renew(lock, 0, NULL);
        assert_true(renewed == HF_OK || renewed == HF_EUNREACHABLE);
        assert_true(hf_left(lock) > 0);
        status = hf_release(lock, &err);
        if (status != HF_EUNREACHABLE)
            assert_status_err(HF_OK, status, &err);
    } else {
        assert_status_err(HF_EUNREACHABLE, status, &err);
    }
    proxy_remove(server_proxy, rule);
    must_become_free("cut");
    hf_free(lock);
}

/* Tries a cut at every step-th byte, and checks that every key always has a TTL. With HF_LONG in the environment it
 * tries every byte. That is slow, because the client reconnects at most ten times a second. */
static void cut_at_bytes(int direction, int64_t step, int64_t limit, int end)
{
    if (getenv("HF_LONG") != NULL)
        step = 1;
    hf_client *client = open_proxied();
    ttl_watch *w = ttl_watch_begin(server);
    char       first[256];
    int64_t    samples;

    for (int64_t bytes = 0; bytes < limit; bytes += step)
        cycle_with_a_cut(client, (int)(bytes / step % KIND_COUNT), direction, bytes, end);
    int64_t without_ttl = ttl_watch_end(w, &samples, first, sizeof(first));
    if (without_ttl)
        print_error("%lld samples, %lld with a key without a TTL: %s\n", (long long)samples, (long long)without_ttl,
                    first);
    assert_int_equal(without_ttl, 0);
    assert_true(samples > 5);
    must_close(client);
}

static void locks_survive_a_reply_cut_at_any_byte(void **state)
{
    (void)state;
    cut_at_bytes(PROXY_DOWN, 3, 110, PROXY_FIN);
    cut_at_bytes(PROXY_DOWN, 7, 60, PROXY_RST);
}

static void locks_survive_a_request_cut_at_any_byte(void **state)
{
    (void)state;
    cut_at_bytes(PROXY_UP, 47, 1200, PROXY_FIN);
    cut_at_bytes(PROXY_UP, 101, 1200, PROXY_RST);
}

/* ---- operations whose reply is lost ---- */

static bool count_entry(const hf_entry *entry, void *arg)
{
    (void)entry;
    ++*(int *)arg;
    return true;
}

/* The server runs each operation, and its first reply is lost. */
static void every_operation_survives_a_lost_reply(void **state)
{
    (void)state;
    hf_client       *client = open_proxied(), *other = must_open();
    const proxy_rule lost = {.way = PROXY_DOWN, .what = PROXY_CUT, .times = 1};

    hf_break(client, "job", NULL, NULL, NULL); /* caches the script, so that the lost reply is not NOSCRIPT */
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        hf_lock *lock = lock_of_kind(client, kind, "job", 0), *late = lock_of_kind(other, kind, "job", 0);
        int      rule = proxy_add(server_proxy, &lost), seen = 0;
        int64_t  removed = 0;

        hf_grant grant = must_acquire(lock, 5000);
        assert_int_equal(proxy_hits(server_proxy, rule), 1);
        must_hold(other, "job", 1, 0);
        proxy_remove(server_proxy, rule);

        rule = proxy_add(server_proxy, &lost);
        int status = hf_renew(lock, 60000, NULL);
        assert_true(status == HF_OK || status == HF_EUNREACHABLE);
        assert_int_equal(hf_fence(lock), grant.fence);
        proxy_remove(server_proxy, rule);

        rule = proxy_add(server_proxy, &lost);
        status = hf_list(client, "job", count_entry, &seen, NULL);
        assert_true(status == HF_EUNREACHABLE || (status == HF_OK && seen == 1));
        proxy_remove(server_proxy, rule);

        rule = proxy_add(server_proxy, &lost);
        status = hf_release(lock, NULL);
        assert_true(status == HF_OK || status == HF_EUNREACHABLE);
        proxy_remove(server_proxy, rule);
        must_become_free("job");

        must_acquire(late, 2000);
        rule = proxy_add(server_proxy, &lost);
        status = hf_break(client, "job", NULL, &removed, NULL);
        assert_true(status == HF_OK || status == HF_EUNREACHABLE);
        proxy_remove(server_proxy, rule);
        must_become_free("job");
        hf_release(late, NULL);
        hf_free(lock);
        hf_free(late);
    }
    must_close(other);
    must_close(client);
}

/* After the downgrade the reader remains. After the release the name stays taken for min_hold_ms, and no longer. */
static void downgrade_and_min_hold_survive_a_lost_reply(void **state)
{
    (void)state;
    hf_client *client = open_proxied(), *other = must_open();
    hf_lock   *writer = must_writer(client, "down", NULL), *reader = must_reader(client, "down", NULL);
    hf_lock   *next = must_writer(other, "down", NULL), *second_reader = must_reader(other, "down", NULL);
    hf_lock   *kept = must_mutex(client, "keep", HF_OPTIONS(.min_hold_ms = 2500));
    hf_lock   *after = must_mutex(other, "keep", NULL);

    must_acquire(writer, 2000);
    must_acquire(reader, 2000);
    int rule = proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_CUT, .times = 1});
    int status = hf_release(writer, NULL);
    assert_true(status == HF_OK || status == HF_EUNREACHABLE);
    assert_int_equal(proxy_hits(server_proxy, rule), 1);
    proxy_remove(server_proxy, rule);
    assert_true(hf_left(reader) > 0);
    assert_status(HF_BUSY, hf_acquire(next, HF_NOWAIT, NULL, NULL));
    must_acquire(second_reader, 3000);
    must_release(second_reader);
    must_release(reader);
    must_become_free("down");

    must_acquire(kept, 2000);
    rule = proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_CUT, .times = 1});
    status = hf_release(kept, NULL);
    assert_true(status == HF_OK || status == HF_EUNREACHABLE);
    proxy_remove(server_proxy, rule);
    assert_status(HF_BUSY, hf_acquire(after, HF_NOWAIT, NULL, NULL));
    must_acquire(after, SOON_MS);
    must_release(after);
    hf_free(writer);
    hf_free(reader);
    hf_free(next);
    hf_free(second_reader);
    hf_free(kept);
    hf_free(after);
    must_close(other);
    must_close(client);
}

/* ---- late replies ---- */

/* Some replies arrive after their callers have given up. Each result is compared with the server's keys. */
static void a_late_reply_is_not_matched_to_another_request(void **state)
{
    (void)state;
    enum { ROUNDS = 150 };
    hf_client *client;
    int        status;
    uint64_t   rng = 58;
    int        unknown = 0;

    /* With this timeout any call may fail on a busy machine, including hf_open(). */
    assert_soon(hf_open(&client, proxied_url(), HF_CLIENT_OPTIONS(.server_timeout_ms = 60), NULL) == HF_OK);
    hf_lock   *locks[2] = {must_mutex(client, "late/0", NULL), must_mutex(client, "late/1", NULL)};
    proxy_rule late = {.way = PROXY_DOWN, .what = PROXY_DELAY, .delay_ms = 55, .jitter_ms = 40, .per_mille = 120};
    int        rule = proxy_add(server_proxy, &late);
    for (int i = 0; i < ROUNDS; i++) {
        int         which = (int)rng_below(&rng, 2);
        const char *name = which ? "late/1" : "late/0";
        hf_grant    grant;
        if (rng_below(&rng, 4) == 0) { /* another owner holds the name, so no reply may become a grant */
            redis_do(server, "HSET %s 00000000-0000-4000-8000-000000000000:1 1", name);
            redis_do(server, "PEXPIRE %s 60000", name);
            status = hf_acquire(locks[which], HF_NOWAIT, NULL, NULL);
            assert_true(status == HF_BUSY || status == HF_EUNREACHABLE);
            redis_do(server, "DEL %s", name);
            continue;
        }
        status = hf_acquire(locks[which], 60, &grant, NULL);
        unknown += status == HF_EUNREACHABLE;
        if (status != HF_OK) {
            assert_true(status == HF_EUNREACHABLE || status == HF_BUSY); /* busy while a release is pending */
            continue;
        }
        assert_int_equal(hold_count(name), 1);
        assert_true(redis_pttl(server, name) > 0);
        status = hf_release(locks[which], NULL);
        assert_true(status == HF_OK || status == HF_EUNREACHABLE);
        if (status == HF_OK)
            assert_int_equal(hold_count(name), -1);
    }
    assert_true(proxy_hits(server_proxy, rule) > 0);
    proxy_remove(server_proxy, rule);
    print_message("%d of %d acquires had no reply in time\n", unknown, ROUNDS);
    must_become_free("late/0");
    must_become_free("late/1");
    hf_free(locks[0]);
    hf_free(locks[1]);
    must_close(client);
}

/* ---- keys without a TTL ---- */

/* Uses locks of all kinds, with fixed and renewed leases, while connections are cut at random. */
static void every_lock_key_always_has_a_ttl(void **state)
{
    (void)state;
    hf_client *client = open_proxied_with(300);
    ttl_watch *w = ttl_watch_begin(server);
    uint64_t   rng = 3;
    char       first[256];
    int64_t    samples, until = now_ms() + 3000;
    int        cycles = 0;

    proxy_add(server_proxy, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_CUT, .bytes = 2, .per_mille = 20});
    proxy_add(server_proxy, &(proxy_rule){.way = PROXY_UP, .what = PROXY_CUT, .bytes = 150, .per_mille = 20});
    while (now_ms() < until || (cycles <= 20 && now_ms() < until + 30000)) {
        hf_lock *lock = lock_of_kind(client, (int)rng_below(&rng, KIND_COUNT), "job", rng_below(&rng, 2) ? 300 : 0);
        if (hf_acquire(lock, 500, NULL, NULL) == HF_OK) {
            if (rng_below(&rng, 8) == 0)
                sleep_ms(rng_below(&rng, 250)); /* long enough for a renewal */
            hf_release(lock, NULL);
            cycles++;
        }
        hf_free(lock);
    }
    int64_t without_ttl = ttl_watch_end(w, &samples, first, sizeof(first));
    print_message("%d cycles, %lld samples\n", cycles, (long long)samples);
    if (without_ttl)
        print_error("a key without a TTL: %s\n", first);
    assert_int_equal(without_ttl, 0);
    assert_true(cycles > 20 && samples > 50);
    proxy_clear(server_proxy);
    must_become_free("job");
    must_close(client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(an_acquire_repeated_after_a_timeout_holds_once),
        fixture_test(an_acquire_repeated_after_lost_replies_holds_once),
        fixture_test(a_grant_whose_release_was_lost_is_not_reentered),
        fixture_test(a_repeated_release_reports_no_loss),
        fixture_test(the_grant_of_a_failed_acquire_is_released),
        fixture_test(an_unanswered_acquire_is_undone_on_the_old_connection),
        fixture_test(cancelling_an_attempt_in_flight_leaves_no_claim),
        fixture_test(locks_survive_a_reply_cut_at_any_byte),
        fixture_test(locks_survive_a_request_cut_at_any_byte),
        fixture_test(every_operation_survives_a_lost_reply),
        fixture_test(downgrade_and_min_hold_survive_a_lost_reply),
        fixture_test(a_late_reply_is_not_matched_to_another_request),
        fixture_test(every_lock_key_always_has_a_ttl),
    };
    return cmocka_run_group_tests_name("redis, lost replies", tests, fixture_start, fixture_stop);
}

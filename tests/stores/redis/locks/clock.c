/* SPDX-License-Identifier: MIT */
/*
 * Steps the wall clock of a Redis server forward and back. Keys expire by that clock, so no client can guarantee
 * exclusion then. But losses must be reported, fences must rise, no call may hang, and the client must adapt to the
 * new time.
 *
 * The argument is the library built from lib/skew.c, which is preloaded into the server.
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "lib/redis_set.h"
#include "stores/redis/fixture.h"

#define HOUR_S 3600

static const char       *library;
static volatile int64_t *offset_us;

static void step_s(int64_t seconds)
{
    *offset_us += seconds * 1000000;
}

static int start_server(void **state)
{
    static char path[4096];
    char        here[3000];

    (void)state;
    if (!getcwd(here, sizeof(here)))
        return -1;
    snprintf(path, sizeof(path), "%s/skew", here);
    int fd = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0 || ftruncate(fd, sizeof(int64_t)) != 0)
        return -1;
    offset_us = mmap(NULL, sizeof(int64_t), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    close(fd);
    setenv("HF_SKEW", path, 1);
    server = redis_start(&(redis_setup){.preload = library});
    store_begin(redis_url(server));
    return 0;
}

static int stop_server(void **state)
{
    (void)state;
    store_end();
    redis_end(server);
    return 0;
}

static int flush(void **state)
{
    (void)state;
    redis_do(server, "FLUSHALL");
    return 0;
}

static int64_t server_s(void)
{
    return atoll(redis_text(server, "EVAL %s 0", "return redis.call('time')[1]"));
}

/* The control for the other tests. */
static void the_server_clock_can_be_stepped(void **state)
{
    (void)state;
    int64_t before = server_s();

    step_s(HOUR_S);
    assert_in_range(server_s() - before, HOUR_S, HOUR_S + 20);
    step_s(-HOUR_S);
    assert_in_range(server_s() - before, 0, 20);
}

static void a_step_forward_is_reported_as_a_loss(void **state)
{
    all_kinds holders, others;

    (void)state;
    all_kinds_open(&holders, test_url, SHORT_LEASE_MS);
    all_kinds_open(&others, test_url, 0);
    all_kinds_acquire(&holders, 1000, HF_OK);
    step_s(60);
    int64_t deadline = now_ms() + SHORT_LEASE_MS;
    for (int kind = 0; kind < KIND_COUNT; kind++)
        must_be_lost(holders.locks[kind]);
    assert_true(now_ms() < deadline + 1000); /* at the next renewal, or at the deadline */
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        hf_lock *lock = holders.locks[kind], *other = others.locks[kind];

        assert_true(must_acquire(other, 4000).fence > holders.acquirers[kind].grant.fence);
        assert_status(HF_LOST, hf_release(lock, NULL));
        must_release(other);
        must_acquire(lock, 4000); /* the client has adapted to the new time */
        must_release(lock);
        must_hold(others.clients[kind], kind_names[kind], 0, 0);
    }
    all_kinds_close(&holders);
    all_kinds_close(&others);
}

static void locks_survive_a_step_back(void **state)
{
    hf_client *clients[KIND_COUNT];
    all_kinds  holders;

    (void)state;
    for (int kind = 0; kind < KIND_COUNT; kind++)
        clients[kind] = must_open();
    all_kinds_open(&holders, test_url, SHORT_LEASE_MS);
    all_kinds_acquire(&holders, 1000, HF_OK);
    step_s(-HOUR_S);
    sleep_ms(SHORT_LEASE_MS + 200); /* only renewals after the step can keep the locks so long */
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        hf_lock *lock = holders.locks[kind],
                *other = lock_of_kind(clients[kind], conflicting(kind), kind_names[kind], 0);
        hf_grant first = holders.acquirers[kind].grant, second;

        assert_true(hf_left(lock) > 0);
        assert_status(HF_BUSY, hf_acquire(other, 200, NULL, NULL));
        must_release(lock);
        second = must_acquire(other, 4000);
        if (kind != KIND_READER)
            assert_true(second.fence > first.fence); /* although the server's clock went back */
        must_release(other);
        must_hold(clients[kind], kind_names[kind], 0, 0);
        hf_free(other);
        must_close(clients[kind]);
    }
    all_kinds_close(&holders);
}

/* The clock then stays within the second of the last fence, or in the one before. */
static void fences_rise_after_a_small_step_back(void **state)
{
    static const int64_t steps_us[] = {2000, 20000, 200000, 900000};

    (void)state;
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        hf_client *client = must_open();
        hf_lock   *lock = lock_of_kind(client, kind, kind_names[kind], 0);

        for (size_t i = 0; i < sizeof steps_us / sizeof steps_us[0] && kind != KIND_READER; i++) {
            int64_t fence = must_acquire(lock, SOON_MS).fence;

            must_release(lock);
            *offset_us -= steps_us[i];
            assert_true(must_acquire(lock, SOON_MS).fence > fence);
            must_release(lock);
            *offset_us += steps_us[i];
        }
        hf_free(lock);
        must_close(client);
    }
}

/* The client's estimate of the server's clock is off by an hour. */
static void a_nowait_acquire_succeeds_after_a_step(void **state)
{
    (void)state;
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        hf_client *client = must_open();
        hf_lock   *lock = lock_of_kind(client, kind, "once", 0);

        for (int i = 0; i < 4; i++) {
            must_acquire(lock, HF_NOWAIT);
            must_release(lock);
            step_s(i % 2 ? -HOUR_S : HOUR_S);
        }
        hf_free(lock);
        must_close(client);
    }
}

/* All Redlock servers step together. */
static void a_nowait_acquire_succeeds_after_a_step_on_redlock(void **state)
{
    redis_set *set = redis_set_start(&(redis_set_setup){.count = 3, .clock = library});
    hf_client *client;
    hf_lock   *lock;
    hf_error   err;
    char       url[200];

    (void)state;
    assert_non_null(set);
    snprintf(url, sizeof(url), "redlock://%s?durable=yes", redis_set_hosts(set));
    assert_status_err(HF_OK, hf_open(&client, url, NULL, &err), &err);
    lock = must_mutex(client, "once", NULL);
    for (int i = 0; i < 4; i++) {
        must_acquire(lock, HF_NOWAIT);
        must_release(lock);
        for (int k = 0; k < 3; k++)
            redis_set_step(set, k, i % 2 ? 0 : HOUR_S * INT64_C(1000000));
    }
    hf_free(lock);
    must_close(client);
    redis_set_end(set);
}

static void waiters_survive_steps_without_spinning(void **state)
{
    enum { WAITERS = 4 };

    (void)state;
    for (int kind = 0; kind < 2; kind++) {
        hf_client *a = must_open_with(HF_CLIENT_OPTIONS(.watchdog_ms = SHORT_LEASE_MS));
        hf_client *b = must_open_with(HF_CLIENT_OPTIONS(.watchdog_ms = SHORT_LEASE_MS));
        hf_lock   *holder = lock_of_kind(a, kind, "steps", 0), *waiter = lock_of_kind(b, kind, "steps", 0);
        acquirer   w[WAITERS];

        must_acquire(holder, 1000);
        for (int i = 0; i < WAITERS; i++)
            acquirer_start(&w[i], waiter, 20000, 20);
        must_wait_for_waiters(b, "steps", WAITERS);
        redis_reset_stats(server);
        for (int i = 0; i < 4; i++) {
            step_s(i % 2 ? 7 : -7);
            sleep_ms(200);
        }
        assert_true(redis_calls(server, "evalsha") < 400);
        hf_release(holder, NULL); /* a step may have expired the lock */
        for (int i = 0; i < WAITERS; i++) {
            acquirer_join(&w[i]);
            assert_status_err(HF_OK, w[i].status, &w[i].err);
        }
        hf_free(holder);
        hf_free(waiter);
        must_close(a);
        must_close(b);
    }
}

static bool note_clock(const hf_finding *finding, void *arg)
{
    if (strcasestr(finding->topic, "clock") != NULL)
        *(int *)arg = finding->severity + 1;
    return true;
}

static void doctor_reports_the_clock_offset(void **state)
{
    hf_error err;
    int      seen = 0;

    (void)state;
    step_s(2 * HOUR_S);
    hf_client *client = must_open();
    assert_status_err(HF_OK, hf_check(client, note_clock, &seen, &err), &err);
    assert_int_not_equal(seen, 0);
    must_close(client);
}

/* The step ends no lease of 30 s. It must not make a delayed wake-up look recent. */
static void a_delayed_waiter_does_not_enter_beside_a_holder_after_a_step(void **state)
{
    proxy   *slow = proxy_start(redis_upstream(server));
    char     url[64];
    acquirer a;

    (void)state;
    snprintf(url, sizeof url, "redis://127.0.0.1:%d", proxy_port(slow));
    hf_client *near = must_open(), *far = must_connect(url, 30000, 0);
    hf_lock   *holder = must_mutex(near, "stepped", NULL), *waiter = must_mutex(far, "stepped", NULL);
    must_acquire(holder, HF_NOWAIT);
    redis_reset_stats(server);
    acquirer_start(&a, waiter, 30000, 0);
    assert_soon(redis_calls(server, "zadd") >= 2); /* the second attempt follows the subscription */
    int rule =
        proxy_add(slow, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_HOLD, .match = "\r\nmessage\r\n", .times = 1});
    must_release(holder);
    assert_true(proxy_await(slow, rule, 1, SOON_MS));
    step_s(6);
    int64_t fence = must_acquire(holder, SOON_MS).fence;
    proxy_release(slow);
    sleep_ms(300);
    int64_t released_us = now_us();
    must_release(holder);
    acquirer_join(&a);
    assert_status_err(HF_OK, a.status, &a.err);
    assert_true(a.entered_us > released_us && a.grant.fence > fence);
    hf_free(holder);
    hf_free(waiter);
    must_close(near);
    must_close(far);
    proxy_end(slow);
}

static int64_t fence_of(hf_client *client, int kind, int order)
{
    char name[32];

    snprintf(name, sizeof name, "order:%d", order);
    hf_lock *lock = lock_of_kind(client, kind, name, 0);
    int64_t  fence = must_acquire(lock, SOON_MS).fence;
    must_release(lock);
    hf_free(lock);
    return fence;
}

static void use_names(hf_client *client, int kinds, int from, int to)
{
    for (int order = from; order < to; order++)
        fence_of(client, order % kinds, order);
}

static hf_client *open_as(const char *login, const char *query)
{
    char url[200];

    snprintf(url, sizeof url, "redis://%s%s%s", login, redis_url(server) + strlen("redis://"), query);
    return must_connect(url, 0, 0);
}

static int64_t count_keys(const char *pattern)
{
    return atoll(redis_text(server, "EVAL %s 0 %s", "return tostring(#redis.call('keys', ARGV[1]))", pattern));
}

static void forgotten_fences_rise_after_a_step_back(void **state)
{
    (void)state;
    for (int plain = 0; plain < 2; plain++) {
        hf_client *client = open_as("", plain ? "?layout=plain" : "");
        hf_client *keeping = open_as("", plain ? "?layout=plain&fence-keep=1d" : "?fence-keep=1d");
        hf_lock   *held = must_mutex(client, "held", NULL), *tagged = must_mutex(client, "{also}held", NULL);
        int64_t    first = fence_of(client, KIND_MUTEX, 0), second = fence_of(client, KIND_MUTEX, 1);

        must_acquire(held, SOON_MS);
        must_acquire(tagged, SOON_MS);
        use_names(client, plain ? 1 : KIND_COUNT, 2, 1000);
        assert_in_range(count_keys("*:{order:*") - count_keys("holdfast_holders:*"), 490, 560);
        assert_int_equal(count_keys("*order:??") + count_keys("*order:??}*"), 0); /* also those of semaphores */
        assert_int_equal(count_keys("*{order:[01]}"), 0);
        assert_int_equal(count_keys("*:{*held*"), 2);
        step_s(-HOUR_S);
        assert_true(fence_of(client, KIND_MUTEX, 0) > first);
        assert_true(fence_of(keeping, KIND_MUTEX, 1) > second);
        use_names(client, 1, 1000, 1200);
        assert_int_equal(count_keys("*{order:1???}"), 200); /* their fences are ahead of the clock */
        hf_free(held);
        hf_free(tagged);
        must_close(client);
        must_close(keeping);
        flush(NULL);
    }
}

static void a_narrow_acl_keeps_ten_minutes_and_reads_the_floor(void **state)
{
    (void)state;
    redis_do(server, "ACL SETUSER app on >secret allchannels +@all ~app:* ~*:{app:* ~{app:* ~holdfast_client:*");
    hf_client *wide = open_as("", "?prefix=app:");
    hf_client *narrow = open_as("app:secret@", "?prefix=app:");
    int64_t    first = fence_of(wide, KIND_MUTEX, 0);

    use_names(narrow, 1, 1000, 1600);
    use_names(wide, 1, 1, 600);
    assert_int_equal(count_keys("*{app:order:1???}"), 600);
    assert_in_range(redis_pttl(server, "redisson_lock_token:{app:order:1000}"), 1, 600000);
    assert_int_equal(count_keys("*{app:order:0}"), 0);
    step_s(-HOUR_S);
    assert_true(fence_of(narrow, KIND_MUTEX, 0) > first);
    must_close(wide);
    must_close(narrow);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(the_server_clock_can_be_stepped, flush),
        cmocka_unit_test_setup(a_step_forward_is_reported_as_a_loss, flush),
        cmocka_unit_test_setup(locks_survive_a_step_back, flush),
        cmocka_unit_test_setup(fences_rise_after_a_small_step_back, flush),
        cmocka_unit_test_setup(a_nowait_acquire_succeeds_after_a_step, flush),
        cmocka_unit_test_setup(a_nowait_acquire_succeeds_after_a_step_on_redlock, flush),
        cmocka_unit_test_setup(waiters_survive_steps_without_spinning, flush),
        cmocka_unit_test_setup(doctor_reports_the_clock_offset, flush),
        cmocka_unit_test_setup(a_delayed_waiter_does_not_enter_beside_a_holder_after_a_step, flush),
        cmocka_unit_test_setup(forgotten_fences_rise_after_a_step_back, flush),
        cmocka_unit_test_setup(a_narrow_acl_keeps_ten_minutes_and_reads_the_floor, flush),
    };

    if (argc != 2) {
        fprintf(stderr, "usage: %s SKEW_LIBRARY\n", argv[0]);
        return 2;
    }
    library = argv[1];
    return cmocka_run_group_tests_name("redis, clock", tests, start_server, stop_server);
}

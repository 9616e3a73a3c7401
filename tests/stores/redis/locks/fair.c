/* SPDX-License-Identifier: MIT */
/* Fair semaphores, readers and writers enter in order of arrival. */
#include <stdio.h>

#include "stores/redis/fixture.h"

#define NAME "ordered"
#define LIMIT 2
#define WAITERS 8
#define WAIT_MS 30000
#define LEASE_MS 600000

/* A large claim excludes all others. Two small claims fit together. */
typedef hf_lock *lock_fn(hf_client *client, bool large, bool fair);

static hf_lock *permits(hf_client *client, bool large, bool fair)
{
    return must_semaphore(client, NAME, LIMIT,
                          HF_OPTIONS(.weight = large ? LIMIT : 1, .fair = fair, .owner = HF_OWNER_HANDLE));
}

static hf_lock *reader_or_writer(hf_client *client, bool large, bool fair)
{
    return (large ? must_writer : must_reader)(client, NAME, HF_OPTIONS(.fair = fair, .owner = HF_OWNER_HANDLE));
}

static lock_fn *new_lock;

static hf_client *open_with(const char *base_url, const char *query)
{
    char url[200];

    snprintf(url, sizeof url, "%s?%s", base_url, query);
    return must_connect(url, 0, LEASE_MS);
}

static void start_waiting(acquirer *a, hf_lock *lock, int place)
{
    acquirer_start(a, lock, WAIT_MS, 0);
    assert_soon(redis_int(server, "ZCARD holdfast_wake:{" NAME "}") == place);
}

static void must_end(acquirer *a, int status)
{
    acquirer_join(a);
    assert_status_err(status, a->status, &a->err);
    hf_free(a->lock);
}

static void must_enter_in_order(const char *query, int count, int64_t hold_ms)
{
    hf_client *clients[] = {open_with(test_url, query), open_with(test_url, query)};
    hf_lock   *holder = new_lock(clients[0], false, true);
    int64_t    fence = must_acquire(holder, HF_NOWAIT).fence;
    acquirer   waiters[WAITERS];

    for (int i = 0; i < count; i++)
        start_waiting(&waiters[i], new_lock(clients[i % 2], i % 3 == 0, true), i + 1);
    sleep_ms(hold_ms);
    hf_free(holder);
    for (int i = 0; i < count; i++) {
        must_end(&waiters[i], HF_OK);
        assert_true(waiters[i].grant.fence > fence);
        fence = waiters[i].grant.fence;
    }
    assert_int_equal(redis_int(server, "EXISTS holdfast_wake:{" NAME "} redisson_lock_timeout:{" NAME "}"), 0);
    must_close(clients[0]);
    must_close(clients[1]);
}

/* With this fair-wait, no waiter retries on its own timer. */
static void waiters_are_woken_in_order(void **state)
{
    (void)state;
    must_enter_in_order("fair-wait=10m", WAITERS, 0);
}

static void waiters_that_poll_enter_in_order(void **state)
{
    (void)state;
    must_enter_in_order("news=off", 4, 0);
}

static void a_live_waiter_keeps_its_place_beyond_fair_wait(void **state)
{
    (void)state;
    must_enter_in_order("fair-wait=3s", 4, 3300);
}

static void no_claim_overtakes_until_the_first_waiter_leaves(void **state)
{
    hf_client *client = open_with(test_url, "fair-wait=10m");

    (void)state;
    for (int fair = 0; fair < 2; fair++) {
        hf_lock *holder = new_lock(client, false, true), *late = new_lock(client, false, fair);
        acquirer first, second;

        must_acquire(holder, HF_NOWAIT);
        start_waiting(&first, new_lock(client, true, true), 1);
        assert_status(HF_BUSY, hf_acquire(late, HF_NOWAIT, NULL, NULL));
        start_waiting(&second, late, 2);
        hf_cancel(first.lock);
        must_end(&first, HF_CANCELLED);
        must_end(&second, HF_OK);
        hf_free(holder);
    }
    must_close(client);
}

static void a_silent_waiter_is_passed_after_fair_wait(void **state)
{
    hf_client *client = must_open(), *silent = open_with(proxied_url(), "fair-wait=1s");
    hf_lock   *holder = new_lock(client, true, true);
    acquirer   waiter;

    (void)state;
    must_acquire(holder, HF_NOWAIT);
    start_waiting(&waiter, new_lock(silent, true, true), 1);
    int rule = proxy_add(server_proxy, &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD, .match = "EVAL"});
    assert_true(proxy_await(server_proxy, rule, 1, SOON_MS));
    must_release(holder);
    int64_t fence = must_acquire(holder, SOON_MS).fence;
    hf_free(holder);
    proxy_remove(server_proxy, rule);
    proxy_release(server_proxy);
    must_end(&waiter, HF_OK);
    assert_true(waiter.grant.fence > fence);
    must_close(client);
    must_close(silent);
}

/* The release wakes only the silent waiter, and the other one's own timer is minutes away. */
static void the_waiter_behind_a_silent_one_is_woken(void **state)
{
    hf_client *client = open_with(test_url, "fair-wait=1s"), *silent = open_with(proxied_url(), "fair-wait=1s");
    hf_lock   *holder = new_lock(client, true, true);
    acquirer   first, second;

    (void)state;
    must_acquire(holder, HF_NOWAIT);
    start_waiting(&first, new_lock(silent, true, true), 1);
    start_waiting(&second, new_lock(client, true, true), 2);
    int rule = proxy_add(server_proxy, &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD, .match = "EVAL"});
    assert_true(proxy_await(server_proxy, rule, 1, SOON_MS));
    hf_free(holder);
    must_end(&second, HF_OK);
    proxy_remove(server_proxy, rule);
    proxy_release(server_proxy);
    must_end(&first, HF_OK);
    must_close(client);
    must_close(silent);
}

/* Without the client's refreshes, each waiter would make eight attempts. */
static void later_waiters_keep_their_places_without_attempts(void **state)
{
    hf_client  *front = open_with(test_url, "fair-wait=10m"), *back = open_with(test_url, "fair-wait=1s");
    hf_lock    *holder = new_lock(front, true, true);
    hf_snapshot before = {.size = sizeof before}, after = {.size = sizeof after};
    acquirer    waiters[WAITERS];

    (void)state;
    must_acquire(holder, HF_NOWAIT);
    for (int i = 0; i < WAITERS; i++)
        start_waiting(&waiters[i], new_lock(i == 0 ? front : back, i % 2 == 0, true), i + 1);
    hf_stats(back, &before);
    sleep_ms(2700);
    hf_stats(back, &after);
    assert_in_range(after.attempts - before.attempts, 0, 2 * WAITERS);
    hf_free(holder);
    for (int i = 0; i < WAITERS; i++)
        must_end(&waiters[i], HF_OK);
    must_close(front);
    must_close(back);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(waiters_are_woken_in_order),
        fixture_test(waiters_that_poll_enter_in_order),
        fixture_test(a_live_waiter_keeps_its_place_beyond_fair_wait),
        fixture_test(no_claim_overtakes_until_the_first_waiter_leaves),
        fixture_test(a_silent_waiter_is_passed_after_fair_wait),
        fixture_test(the_waiter_behind_a_silent_one_is_woken),
        fixture_test(later_waiters_keep_their_places_without_attempts),
    };
    int failed;

    new_lock = permits;
    failed = cmocka_run_group_tests_name("redis, fair semaphore", tests, fixture_start, NULL);
    new_lock = reader_or_writer;
    return failed + cmocka_run_group_tests_name("redis, fair readers and writers", tests, NULL, fixture_stop);
}

/* SPDX-License-Identifier: MIT */
/* Fair queues: the order of service when waiters give up and when holders are broken or expire. */
#include "suite.h"

/* A waiter that times out leaves the queue, so it does not delay the next one. */
static void a_waiter_that_timed_out_is_not_waited_for(void **state)
{
    (void)state;
    hf_client *clients[3] = {open_client(), open_client(), open_client()};
    hf_lock   *locks[3];
    acquirer   gives_up, stays;

    for (int i = 0; i < 3; i++)
        locks[i] = must_mutex(clients[i], "timed-out", HF_OPTIONS(.fair = true));
    must_acquire(locks[0], HF_NOWAIT);
    acquirer_start(&gives_up, locks[1], 2500, 0);
    must_reach(clients[0], "timed-out", 1, 1);
    acquirer_start(&stays, locks[2], WAIT_MS, 0);
    must_reach(clients[0], "timed-out", 1, 2);
    acquirer_join(&gives_up);
    assert_status(HF_BUSY, gives_up.status);
    must_reach(clients[0], "timed-out", 1, 1);
    assert_int_equal(must_list(clients[0], "timed-out")->of[1].place, 1);
    int64_t freed_us = now_us();
    must_release(locks[0]);
    acquirer_join(&stays);
    assert_status(HF_OK, stays.status);
    assert_true(stays.entered_us - freed_us < PROMPT_US);
    must_hold(clients[0], "timed-out", 0, 0);
    for (int i = 0; i < 3; i++) {
        hf_free(locks[i]);
        must_close(clients[i]);
    }
}

/* The waiters keep their positions even if they wait for longer than their lease. */
static void a_fair_queue_is_served_in_order(void **state)
{
    (void)state;
    enum { N = 5 };
    hf_client *clients[N], *first = open_client();
    hf_lock   *locks[N], *lock = must_mutex(first, "in-order", HF_OPTIONS(.fair = true));
    acquirer   a[N];

    must_acquire(lock, HF_NOWAIT);
    for (int i = 0; i < N; i++) {
        clients[i] = must_open_with(SHORT_WATCHDOG);
        locks[i] = must_mutex(clients[i], "in-order", HF_OPTIONS(.fair = true));
        acquirer_start(&a[i], locks[i], HF_FOREVER, 20);
        must_reach(first, "in-order", 1, i + 1);
        assert_int_equal(must_list(first, "in-order")->of[i + 1].place, i + 1);
    }
    sleep_ms(TWO_RENEWALS_MS);
    must_hold(first, "in-order", 1, N);
    must_release(lock);
    for (int i = 0; i < N; i++) {
        acquirer_join(&a[i]);
        assert_status(HF_OK, a[i].status);
        assert_status(HF_OK, a[i].released);
        if (i > 0) {
            assert_true(a[i].entered_us >= a[i - 1].left_us);
            assert_true(a[i].grant.fence > a[i - 1].grant.fence);
        }
    }
    must_hold(first, "in-order", 0, 0);
    for (int i = 0; i < N; i++) {
        hf_free(locks[i]);
        must_close(clients[i]);
    }
    hf_free(lock);
    must_close(first);
}

static void a_fair_queue_of_threads_is_served_in_order(void **state)
{
    (void)state;
    enum { N = 6 };
    hf_client *client = open_client();
    hf_lock   *lock = must_mutex(client, "fair-threads", HF_OPTIONS(.fair = true));
    acquirer   a[N];

    must_acquire(lock, HF_NOWAIT);
    for (int i = 0; i < N; i++) {
        acquirer_start(&a[i], lock, HF_FOREVER, 10);
        must_reach(client, "fair-threads", 1, i + 1);
    }
    must_release(lock);
    for (int i = 0; i < N; i++) {
        acquirer_join(&a[i]);
        assert_status(HF_OK, a[i].status);
        if (i > 0)
            assert_true(a[i].entered_us >= a[i - 1].left_us);
    }
    must_hold(client, "fair-threads", 0, 0);
    hf_free(lock);
    must_close(client);
}

static void waiters_get_in_after_a_break(void **state)
{
    (void)state;
    hf_client *client = open_client(), *other = open_client();
    hf_lock   *lock = must_mutex(client, "after-break", NULL),
            *second = must_mutex(other, "after-break", HF_OPTIONS(.fair = true));
    acquirer a[3];

    must_acquire(lock, HF_NOWAIT);
    for (int i = 0; i < 3; i++)
        acquirer_start(&a[i], second, HF_FOREVER, 5);
    must_reach(client, "after-break", 1, 3); /* so that the waiters' logins are not timed */
    int64_t from_us = now_us();
    assert_status(HF_OK, hf_break(client, "after-break", NULL, NULL, NULL));
    for (int i = 0; i < 3; i++) {
        acquirer_join(&a[i]);
        assert_status(HF_OK, a[i].status);
        assert_status(HF_OK, a[i].released);
        assert_true(a[i].entered_us - from_us < WAKE_US);
    }
    assert_status(HF_LOST, hf_release(lock, NULL));
    must_hold(client, "after-break", 0, 0);
    hf_free(lock);
    hf_free(second);
    must_close(client);
    must_close(other);
}

/* No holder releases. Each waiter gets the lock when the previous lease ends. */
static void every_waiter_gets_its_turn_after_an_expiry(void **state)
{
    (void)state;
    enum { N = 5 };
    hf_client *clients[N];
    hf_lock   *locks[N];
    acquirer   a[N];
    int64_t    started_us[N];

    for (int i = 0; i < N; i++) {
        clients[i] = open_client();
        locks[i] = must_mutex(clients[i], "expiries", HF_OPTIONS(.lease_ms = 200, .fair = true));
        started_us[i] = now_us();
        acquirer_start(&a[i], locks[i], HF_FOREVER, -1);
    }
    for (int i = 0; i < N; i++) {
        acquirer_join(&a[i]);
        assert_status(HF_OK, a[i].status);
        assert_int_equal(a[i].grant.lease_ms, 200);
        assert_true(a[i].entered_us - started_us[N - 1] < 8000000);
        for (int k = 0; k < i; k++) {
            const acquirer *first = a[k].grant.fence < a[i].grant.fence ? &a[k] : &a[i];
            const acquirer *then = first == &a[k] ? &a[i] : &a[k];
            assert_true(first->grant.fence < then->grant.fence);
            /* The first acquire began after started_us, so this is no later than its deadline. */
            int64_t deadline_us = started_us[first - a] + first->grant.waited_us + first->grant.left_ms * 1000;
            assert_true(then->entered_us >= deadline_us);
        }
    }
    /* On Kubernetes, new clients would list the last grant for seconds, unless another one replaces it. */
    hf_lock *last = must_mutex(clients[0], "expiries", HF_OPTIONS(.fair = true));
    must_acquire(last, WAIT_MS);
    must_release(last);
    hf_free(last);
    for (int i = 0; i < N; i++) {
        hf_free(locks[i]);
        must_close(clients[i]);
    }
}

static const struct CMUnitTest tests[] = {
    cmocka_unit_test(a_waiter_that_timed_out_is_not_waited_for),  cmocka_unit_test(a_fair_queue_is_served_in_order),
    cmocka_unit_test(a_fair_queue_of_threads_is_served_in_order), cmocka_unit_test(waiters_get_in_after_a_break),
    cmocka_unit_test(every_waiter_gets_its_turn_after_an_expiry),
};
API_GROUP(group_queues, "queues", tests);

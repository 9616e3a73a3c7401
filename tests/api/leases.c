/* SPDX-License-Identifier: MIT */
/* Leases: their length, their renewal, and the calls that must not change them. */
#include <stdio.h>

#include "suite.h"

/* The next owner gets the lock soon after the lease ends, and never before. */
static void leases_are_exact_to_the_millisecond(void **state)
{
    (void)state;
    static const int64_t leases[] = {100, 400, 999, 1001};
    hf_client           *client = open_client(), *other = open_client();
    hf_lock             *second = must_mutex(other, "exact", NULL);

    for (size_t i = 0; i < sizeof(leases) / sizeof(leases[0]); i++) {
        hf_lock *lock = must_mutex(client, "exact", HF_OPTIONS(.lease_ms = leases[i]));
        int64_t  from_us = now_us();
        hf_grant grant = must_acquire(lock, WAIT_MS);
        int64_t  granted_us = now_us();
        assert_int_equal(grant.lease_ms, leases[i]);
        assert_true(grant.left_ms <= leases[i] && grant.left_ms >= 0);
        assert_true(must_list(other, "exact")->of[0].left_ms <= leases[i]);
        assert_status(HF_OK, hf_acquire(second, 10000, NULL, NULL));
        int64_t entered_us = now_us();
        assert_true(entered_us >= from_us + leases[i] * 1000);
        assert_true(entered_us <= granted_us + leases[i] * 1000 + PROMPT_US);
        assert_int_equal(hf_left(lock), 0);
        assert_status(HF_LOST, hf_release(lock, NULL)); /* a late release leaves the next owner's lock alone */
        assert_true(hf_left(second) > 0);
        assert_claims(client, "exact", 1, 0);
        must_release(second);
        hf_free(lock);
    }
    assert_claims(client, "exact", 0, 0);
    hf_free(second);
    must_close(client);
    must_close(other);
}

/* The time spent waiting is not deducted from the lease. */
static void validity_counts_from_the_grant(void **state)
{
    (void)state;
    int64_t    fixed_ms = SHORT_WATCHDOG_MS + 400;
    hf_client *client = open_client(), *other = must_open_with(SHORT_WATCHDOG);
    hf_lock   *first = must_mutex(client, "waited/1", NULL), *second = must_mutex(client, "waited/2", NULL);
    hf_lock   *fixed = must_mutex(other, "waited/1", HF_OPTIONS(.lease_ms = fixed_ms));
    hf_lock   *renewed = must_mutex(other, "waited/2", NULL);
    acquirer   a, b;

    must_acquire(first, HF_NOWAIT);
    must_acquire(second, HF_NOWAIT);
    acquirer_start(&a, fixed, WAIT_MS, 0);
    acquirer_start(&b, renewed, WAIT_MS, TWO_RENEWALS_MS);
    must_wait_for_waiters(other, NULL, 2);
    sleep_ms(fixed_ms + 100); /* longer than the leases of both waiters */
    must_release(first);
    must_release(second);
    acquirer_join(&a);
    assert_status_err(HF_OK, a.status, &a.err);
    assert_true(a.grant.left_ms > fixed_ms / 2);
    assert_true(a.grant.left_ms <= fixed_ms);
    assert_status(HF_OK, a.released);
    acquirer_join(&b);
    assert_status(HF_OK, b.status);
    assert_status(HF_OK, b.released);
    assert_claims(client, NULL, 0, 0);
    hf_free(first);
    hf_free(second);
    hf_free(fixed);
    hf_free(renewed);
    must_close(client);
    must_close(other);
}

/* The claim has an expiry time at every moment, also while it is renewed. */
static void the_watchdog_renews(void **state)
{
    (void)state;
    hf_client  *client = must_open_with(SHORT_WATCHDOG), *other = open_client();
    hf_lock    *lock = must_mutex(client, "watchdog", NULL), *second = must_mutex(other, "watchdog", NULL);
    hf_snapshot stats = {.size = sizeof(stats)};

    int64_t  from_ms = now_ms();
    hf_grant grant = must_acquire(lock, HF_NOWAIT);
    assert_int_equal(grant.lease_ms, SHORT_WATCHDOG_MS);
    for (int i = 0; i < 9 || stats_of(client).renewed < 3; i++) {
        sleep_ms(SHORT_WATCHDOG_MS / 6);
        assert_true(hf_left(lock) > 0);
        assert_true(hf_left(lock) <= SHORT_WATCHDOG_MS);
        assert_status(HF_BUSY, hf_acquire(second, HF_NOWAIT, NULL, NULL));
        const seen_claims *seen = must_list(other, "watchdog");
        assert_in_range(seen->of[0].left_ms, 1, SHORT_WATCHDOG_MS);
        assert_true(seen->of[0].fence == grant.fence);
    }
    hf_stats(client, &stats);
    assert_in_range(stats.renewed, 3, 3 * (now_ms() - from_ms) / SHORT_WATCHDOG_MS + 3); /* every third of the lease */
    must_release(lock);
    hf_free(lock);
    hf_free(second);
    must_close(client);
    must_close(other);
}

static void a_fixed_lease_is_never_renewed(void **state)
{
    (void)state;
    hf_client *client = must_open_with(SHORT_WATCHDOG);
    hf_lock   *lock = must_mutex(client, "fixed", HF_OPTIONS(.lease_ms = 900));

    int64_t from_us = now_us();
    must_acquire(lock, WAIT_MS);
    while (hf_left(lock) > 0)
        sleep_ms(2);
    assert_true(now_us() - from_us <= 900 * 1000 + PROMPT_US);
    assert_true(now_us() - from_us >= 600 * 1000);
    sleep_ms(5); /* hf_left() already returns 0 during the last millisecond */
    assert_status(HF_LOST, hf_release(lock, NULL));
    must_reach(client, "fixed", 0, 0);
    hf_free(lock);
    must_close(client);
}

static void inner_levels_do_not_change_the_lease(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *lock = must_mutex(client, "inner", HF_OPTIONS(.lease_ms = 10000));

    must_acquire(lock, HF_NOWAIT);
    sleep_ms(300);
    int64_t left_ms = must_list(client, "inner")->of[0].left_ms;
    assert_true(left_ms < 9900);
    must_acquire(lock, HF_NOWAIT);
    assert_true(hf_left(lock) < 9900);
    must_release(lock);
    assert_true(must_list(client, "inner")->of[0].left_ms <= left_ms);
    assert_true(hf_left(lock) < 9900);
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

static void renew_lengthens_and_never_shortens(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *lock = must_mutex(client, "renew", HF_OPTIONS(.lease_ms = 5000));
    hf_error   err;

    must_acquire(lock, HF_NOWAIT);
    assert_status_err(HF_OK, hf_renew(lock, 20000, &err), &err);
    assert_in_range(hf_left(lock), 17000, 20000);
    assert_in_range(must_list(client, "renew")->of[0].left_ms, 17000, 20000);
    assert_status(HF_OK, hf_renew(lock, 500, NULL));
    assert_in_range(hf_left(lock), 15000, 20000);
    assert_in_range(must_list(client, "renew")->of[0].left_ms, 15000, 20000);
    assert_status(HF_OK, hf_renew(lock, 0, NULL)); /* the lock's own lease is shorter, so nothing changes */
    assert_in_range(hf_left(lock), 15000, 20000);
    assert_status(HF_EINVALID, hf_renew(lock, -1, NULL));
    assert_status(HF_EINVALID, hf_renew(lock, INT64_MAX, NULL));
    assert_status(HF_EINVALID, hf_renew(lock, HF_LEASE_MAX_MS + 1, NULL));
    assert_status(HF_EINVALID, hf_renew(lock, 1, NULL));
    assert_in_range(hf_left(lock), 15000, 20000);
    must_release(lock);
    assert_status(HF_NOT_OWNER, hf_renew(lock, 0, NULL));
    assert_claims(client, "renew", 0, 0);
    hf_free(lock);
    must_close(client);
}

static void only_the_owner_can_renew(void **state)
{
    (void)state;
    hf_client *client = open_client(), *other = open_client();
    hf_lock   *lock = must_mutex(client, "foreign", HF_OPTIONS(.lease_ms = 5000));
    hf_lock   *second = must_mutex(other, "foreign", HF_OPTIONS(.lease_ms = 60000));

    hf_grant grant = must_acquire(lock, HF_NOWAIT);
    for (int i = 0; i < 20; i++) {
        assert_status(HF_NOT_OWNER, hf_renew(second, 60000, NULL));
        assert_status(HF_OK, hf_renew(lock, 0, NULL));
    }
    const seen_claims *seen = must_list(other, "foreign");
    assert_int_equal(seen->total, 1);
    assert_true(seen->of[0].fence == grant.fence);
    assert_true(seen->of[0].left_ms <= 5000);
    must_release(lock);
    assert_claims(client, "foreign", 0, 0);
    hf_free(lock);
    hf_free(second);
    must_close(client);
    must_close(other);
}

/* Acquires and releases with each duration at its minimum, its maximum and its default. */
static void every_duration_works_at_its_bounds(void **state)
{
    (void)state;
    static const int64_t    waits[] = {0, 1, HF_FOREVER - 1, HF_FOREVER}, drains[] = {0, 1, HF_FOREVER};
    static const hf_options all[] = {
        {.lease_ms = HF_LEASE_MIN_MS},
        {.lease_ms = HF_LEASE_MAX_MS},
        {.lease_ms = HF_LEASE_MAX_MS, .max_hold_ms = HF_LEASE_MAX_MS},
        {.max_hold_ms = HF_LEASE_MIN_MS},
        {.max_hold_ms = HF_LEASE_MAX_MS},
        {.min_hold_ms = 1},
    };
    static const int64_t watchdogs[] = {0, HF_LEASE_MIN_MS, HF_LEASE_MAX_MS}, timeouts[] = {0, 5000, 600000};

    for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
        for (size_t k = 0; k < 12; k++) {
            hf_options o = all[i];
            o.size = sizeof(o);
            hf_client *client = must_open_with(
                HF_CLIENT_OPTIONS(.watchdog_ms = watchdogs[k % 3], .server_timeout_ms = timeouts[k / 4]));
            hf_lock *lock = must_mutex(client, "bounds", &o);
            hf_grant grant = must_acquire(lock, i ? 5000 : waits[k % 4]); /* the previous min_hold_ms may still run */
            assert_true(grant.left_ms >= 0 && grant.left_ms <= HF_LEASE_MAX_MS);
            int status = hf_release(lock, NULL);
            assert_true(status == HF_OK || (status == HF_LOST && grant.left_ms < 1000));
            hf_free(lock);
            assert_status(HF_OK, hf_close(client, drains[k % 3]));
        }
    hf_client *client = open_client();
    must_reach(client, "bounds", 0, 0);
    must_close(client);
}

/* The watchdog's next renewal does not shorten a lease that hf_renew() extended. */
static void a_renewed_lease_may_be_lengthened_by_hand(void **state)
{
    (void)state;
    hf_client *client = must_open_with(SHORT_WATCHDOG);
    hf_lock   *lock = must_mutex(client, "longer", NULL);

    must_acquire(lock, HF_NOWAIT);
    assert_status(HF_OK, hf_renew(lock, 60000, NULL));
    sleep_ms(ONE_RENEWAL_MS);
    assert_in_range(hf_left(lock), 40000, 60000);
    assert_in_range(must_list(client, "longer")->of[0].left_ms, 40000, 60000);
    must_release(lock);
    assert_claims(client, "longer", 0, 0);
    hf_free(lock);
    must_close(client);
}

static void back_to_back_renewals_succeed(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *lock = must_mutex(client, "instant", HF_OPTIONS(.lease_ms = 5000));

    must_acquire(lock, HF_NOWAIT);
    for (int i = 0; i < 100; i++)
        assert_status(HF_OK, hf_renew(lock, 5000, NULL));
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

/* A fixed lease lasts as long as its owner keeps calling hf_renew(). */
static void a_lock_renewed_by_hand_is_kept(void **state)
{
    (void)state;
    int64_t    lease_ms = SHORT_WATCHDOG_MS;
    hf_client *client = open_client(), *other = open_client();
    hf_lock   *lock = must_mutex(client, "hand", HF_OPTIONS(.lease_ms = lease_ms));
    hf_lock   *second = must_mutex(other, "hand", NULL);

    must_acquire(lock, HF_NOWAIT);
    for (int i = 0; i < 6; i++) {
        sleep_ms(lease_ms / 4);
        assert_status(HF_OK, hf_renew(lock, 0, NULL));
        assert_status(HF_BUSY, hf_acquire(second, HF_NOWAIT, NULL, NULL));
    }
    must_release(lock);
    must_acquire(second, HF_NOWAIT);
    must_release(second);
    hf_free(lock);
    hf_free(second);
    must_close(client);
    must_close(other);
}

static void max_hold_ends_the_renewal(void **state)
{
    (void)state;
    int64_t    max_hold_ms = TWO_RENEWALS_MS;
    hf_client *client = must_open_with(SHORT_WATCHDOG), *other = open_client();
    hf_lock   *lock = must_mutex(client, "bound", HF_OPTIONS(.max_hold_ms = max_hold_ms));
    hf_lock   *second = must_mutex(other, "bound", NULL);

    int64_t from_us = now_us();
    must_acquire(lock, HF_NOWAIT);
    while (hf_left(lock) > 0) {
        assert_true(hf_left(lock) <= max_hold_ms);
        sleep_ms(5);
    }
    int64_t held_us = now_us() - from_us;
    assert_true(held_us >= max_hold_ms * 1000 * 5 / 6 && held_us <= max_hold_ms * 1000 + PROMPT_US);
    must_acquire(second, 5000);
    assert_status(HF_LOST, hf_renew(lock, 0, NULL));
    assert_status(HF_LOST, hf_release(lock, NULL));
    must_release(second);
    assert_claims(client, "bound", 0, 0);
    hf_free(lock);
    hf_free(second);
    must_close(client);
    must_close(other);
}

static void max_hold_limits_a_manual_renewal(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *lock = must_mutex(client, "bound-hand", HF_OPTIONS(.lease_ms = 10000, .max_hold_ms = 30000));

    must_acquire(lock, HF_NOWAIT);
    assert_status(HF_OK, hf_renew(lock, 60000, NULL));
    assert_in_range(hf_left(lock), 15000, 30000);
    assert_true(must_list(client, "bound-hand")->of[0].left_ms <= 30000);
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

static void the_end_of_the_owning_thread_ends_the_renewal(void **state)
{
    (void)state;
    hf_client *client = must_open_with(SHORT_WATCHDOG), *other = open_client();
    hf_lock   *lock = must_mutex(client, "thread-end", NULL), *second = must_mutex(other, "thread-end", NULL);
    acquirer   a;

    int64_t from_ms = now_ms();
    acquirer_start(&a, lock, HF_NOWAIT, -1);
    acquirer_join(&a);
    assert_status(HF_OK, a.status);
    assert_status(HF_BUSY, hf_acquire(second, HF_NOWAIT, NULL, NULL));
    must_acquire(second, WAIT_MS);
    assert_in_range(now_ms() - from_ms, SHORT_WATCHDOG_MS / 2, SHORT_WATCHDOG_MS + PROMPT_MS);
    must_release(second);
    assert_claims(client, "thread-end", 0, 0);
    hf_free(lock);
    hf_free(second);
    must_close(client);
    must_close(other);
}

static void the_next_holder_is_renewed_after_a_re_entry(void **state)
{
    (void)state;
    hf_client *client = must_open_with(SHORT_WATCHDOG);
    hf_lock   *lock = must_mutex(client, "next-holder", NULL);
    acquirer   a;

    must_acquire(lock, HF_NOWAIT);
    must_acquire(lock, HF_NOWAIT);
    must_release(lock);
    must_release(lock);
    acquirer_start(&a, lock, HF_NOWAIT, TWO_RENEWALS_MS);
    acquirer_join(&a);
    assert_status(HF_OK, a.status);
    assert_status(HF_OK, a.released);
    hf_free(lock);
    must_close(client);
}

/* After a release the store has no claim, and the client sends no more renewals. */
static void no_renewal_after_the_release(void **state)
{
    (void)state;
    enum { N = 10 };
    hf_client *client = must_open_with(SHORT_WATCHDOG);
    hf_lock   *lock = must_mutex(client, "released", NULL), *racing[N];
    char       name[32];

    for (int i = 0; i < 200; i++) {
        must_acquire(lock, HF_NOWAIT);
        must_release(lock);
    }
    int64_t renewal_ms = now_ms() + SHORT_WATCHDOG_MS / 3;
    for (int i = 0; i < N; i++) {
        snprintf(name, sizeof(name), "released/%d", i);
        racing[i] = must_mutex(client, name, NULL);
        must_acquire(racing[i], HF_NOWAIT);
    }
    for (int i = 0; i < N; i++) { /* these releases come just before, during and after the renewal */
        sleep_ms(renewal_ms + 2 * (i - N / 2) - now_ms());
        must_release(racing[i]);
    }
    hf_snapshot before = stats_of(client);
    sleep_ms(SHORT_WATCHDOG_MS / 2);
    assert_claims(client, NULL, 0, 0);
    hf_snapshot after = stats_of(client);
    assert_int_equal(after.renewed, before.renewed);
    assert_int_equal(after.renewals, before.renewals);
    assert_int_equal(after.holds, 0);
    assert_int_equal(after.lost, 0);
    for (int i = 0; i < N; i++)
        hf_free(racing[i]);
    hf_free(lock);
    must_close(client);
}

static void *lock_other_names(void *arg)
{
    hf_client *client = arg;
    hf_lock   *lock;
    char       name[32];

    for (int i = 0; i < 300; i++) {
        snprintf(name, sizeof(name), "storm-%d", i % 7);
        if (hf_mutex(&lock, client, name, NULL, NULL) != HF_OK)
            return thread_error("handle");
        if (hf_acquire(lock, 10000, NULL, NULL) != HF_OK)
            return thread_error("acquire");
        if (hf_release(lock, NULL) != HF_OK)
            return thread_error("release");
        hf_free(lock);
    }
    return NULL;
}

static void a_lock_is_renewed_under_heavy_traffic(void **state)
{
    (void)state;
    int64_t    lease_ms = SHORT_WATCHDOG_MS * 3 / 2;
    hf_client *client = must_open_with(CLIENT_OPTIONS(.watchdog_ms = lease_ms));
    hf_lock   *lock = must_mutex(client, "survivor", NULL);
    pthread_t  threads[4];
    void      *failed;

    hf_grant grant = must_acquire(lock, HF_NOWAIT);
    int64_t  first_expiry_ms = now_ms() + lease_ms;
    for (int i = 0; i < 4; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, lock_other_names, client), 0);
    for (int i = 0; i < 4; i++) {
        pthread_join(threads[i], &failed);
        assert_null(failed);
    }
    uint64_t renewed = stats_of(client).renewed;
    WAIT_UNTIL(now_ms() > first_expiry_ms && stats_of(client).renewed > renewed);
    assert_true(hf_left(lock) > 0);
    assert_true(hf_fence(lock) == grant.fence);
    must_release(lock);
    assert_claims(client, NULL, 0, 0);
    hf_free(lock);
    must_close(client);
}

/* No claim is ever listed without an expiry time, or with more time than its lease. */
static void every_claim_always_has_an_expiry(void **state)
{
    (void)state;
    hf_client *client = open_client(), *watcher = open_client();
    hf_lock   *lock = must_mutex(client, "expiry", HF_OPTIONS(.lease_ms = 10000, .owner = HF_OWNER_HANDLE));
    acquirer   a;

    for (int i = 0; i < 100; i++) {
        acquirer_start(&a, lock, HF_NOWAIT, 2);
        for (int k = 0; k < 3; k++) {
            const seen_claims *seen = must_list(watcher, "expiry");
            if (seen->total)
                assert_in_range(seen->of[0].left_ms, 0, 10000);
        }
        acquirer_join(&a);
        assert_status(HF_OK, a.status);
    }
    assert_claims(watcher, "expiry", 0, 0);
    hf_free(lock);
    must_close(client);
    must_close(watcher);
}

/* A store may queue the claim with the watchdog's lease, which would end while it is held here. */
static void a_waiter_gets_a_long_lease_in_full(void **state)
{
    (void)state;
    hf_client *client = open_client(), *other = must_open_with(SHORT_WATCHDOG);
    hf_lock   *holder = must_mutex(client, "long", NULL);
    hf_lock   *lock = must_mutex(other, "long", HF_OPTIONS(.lease_ms = LONG_LEASE_MS, .owner = HF_OWNER_HANDLE));
    acquirer   a;

    must_acquire(holder, HF_NOWAIT);
    assert_true(hf_left_at_most(holder) == HF_FOREVER);
    assert_int_equal(hf_left_at_most(lock), 0);
    acquirer_start(&a, lock, WAIT_MS, ONE_RENEWAL_MS);
    must_wait_for_waiters(other, NULL, 1);
    must_release(holder);
    WAIT_UNTIL(hf_left(lock) > 0);
    assert_in_range(hf_left_at_most(lock), LONG_LEASE_MS - WAIT_MS, LONG_LEASE_MS);
    acquirer_join(&a);
    assert_status_err(HF_OK, a.status, &a.err);
    assert_int_equal(a.grant.lease_ms, LONG_LEASE_MS);
    assert_status(HF_OK, a.released);
    hf_free(holder);
    hf_free(lock);
    must_close(client);
    must_close(other);
}

static const struct CMUnitTest tests[] = {
    cmocka_unit_test(leases_are_exact_to_the_millisecond),
    cmocka_unit_test(validity_counts_from_the_grant),
    cmocka_unit_test(a_waiter_gets_a_long_lease_in_full),
    cmocka_unit_test(the_watchdog_renews),
    cmocka_unit_test(a_fixed_lease_is_never_renewed),
    cmocka_unit_test(inner_levels_do_not_change_the_lease),
    cmocka_unit_test(renew_lengthens_and_never_shortens),
    cmocka_unit_test(only_the_owner_can_renew),
    cmocka_unit_test(every_duration_works_at_its_bounds),
    cmocka_unit_test(a_renewed_lease_may_be_lengthened_by_hand),
    cmocka_unit_test(back_to_back_renewals_succeed),
    cmocka_unit_test(a_lock_renewed_by_hand_is_kept),
    cmocka_unit_test(max_hold_ends_the_renewal),
    cmocka_unit_test(max_hold_limits_a_manual_renewal),
    cmocka_unit_test(the_end_of_the_owning_thread_ends_the_renewal),
    cmocka_unit_test(the_next_holder_is_renewed_after_a_re_entry),
    cmocka_unit_test(no_renewal_after_the_release),
    cmocka_unit_test(a_lock_is_renewed_under_heavy_traffic),
    cmocka_unit_test(every_claim_always_has_an_expiry),
};
API_GROUP(group_leases, "leases", tests);

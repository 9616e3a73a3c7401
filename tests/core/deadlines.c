/* SPDX-License-Identifier: MIT */
/*
 * Calls that involve many waiters, members or pending releases, on a store that does not reply. Each call must end
 * within one server timeout in total.
 */
#include <stdio.h>
#include <string.h>

#include "lib/sqlite_blocker.h"

#define SERVER_TIMEOUT_MS 1200
#define MANY 24          /* one timeout for each would take far longer than ALLOWED_MS */
#define ALLOWED_MS 10000 /* one timeout, plus a margin for a busy machine */

static hf_client *open_short(int64_t watchdog_ms)
{
    return must_open_with(HF_CLIENT_OPTIONS(.server_timeout_ms = SERVER_TIMEOUT_MS, .watchdog_ms = watchdog_ms));
}

static void make_many(hf_lock *locks[MANY], hf_client *client, const char *name, bool same)
{
    char full[64];

    for (int i = 0; i < MANY; i++) {
        snprintf(full, sizeof(full), "%s/%d", name, same ? 0 : i);
        locks[i] = must_mutex(client, full, NULL);
    }
}

static void free_many(hf_lock *locks[MANY])
{
    for (int i = 0; i < MANY; i++)
        hf_free(locks[i]);
}

/* hf_renew() makes this lease much longer than the client's default. The retries must last as long. */
static void a_release_is_retried_until_its_lease_ends(void **state)
{
    (void)state;
    hf_client  *client = open_short(1500), *other = must_open();
    hf_lock    *lock = must_mutex(client, "longer", NULL), *second = must_mutex(other, "longer", NULL);
    hf_snapshot stats = {.size = sizeof(stats)};

    must_acquire(lock, HF_NOWAIT);
    assert_status(HF_OK, hf_renew(lock, 600000, NULL));
    block();
    assert_status(HF_EUNREACHABLE, hf_release(lock, NULL));
    sleep_ms(5000); /* far beyond the watchdog's lease */
    hf_stats(client, &stats);
    assert_int_equal(stats.undelivered, 1);
    unblock();
    must_acquire(second, 20000);
    must_release(second);
    must_hold(other, NULL, 0, 0);
    hf_free(lock);
    hf_free(second);
    must_close(client);
    must_close(other);
}

/* The renewal got no reply, so the store may have extended the lease. */
static void an_unanswered_renewal_prolongs_release_retries(void **state)
{
    (void)state;
    hf_client  *client = open_short(1500);
    hf_lock    *lock = must_mutex(client, "perhaps", NULL);
    hf_snapshot stats = {.size = sizeof(stats)};

    must_acquire(lock, HF_NOWAIT);
    block();
    assert_status(HF_EUNREACHABLE, hf_renew(lock, 600000, NULL));
    int status = hf_release(lock, NULL);
    assert_true(status == HF_EUNREACHABLE || status == HF_LOST);
    sleep_ms(4000);
    hf_stats(client, &stats);
    assert_int_equal(stats.undelivered, 1);
    unblock();
    must_reach(client, NULL, 0, 0);
    hf_free(lock);
    must_close(client);
}

/* The leases outlast the test, so the releases stay pending. */
static void closing_does_not_wait_for_pending_releases(void **state)
{
    (void)state;
    hf_client *client = open_short(0);
    hf_lock   *locks[MANY], *all;

    make_many(locks, client, "pending", false);
    assert_status(HF_OK, hf_all(&all, locks, MANY, NULL, NULL));
    must_acquire(all, 20000);
    block();
    assert_status(HF_EUNREACHABLE, hf_release(all, NULL));
    hf_free(all);
    sleep_ms(200); /* lets the retries begin */
    int64_t from_ms = now_ms();
    assert_status(HF_EUNREACHABLE, hf_close(client, 0));
    assert_true(now_ms() - from_ms < ALLOWED_MS);
    free_many(locks);
}

static void done_count(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    (void)lock;
    (void)status;
    (void)grant;
    (void)err;
    *(int *)arg += 1;
}

/* Covers both non-blocking and blocking waits. */
static void closing_ends_many_waits_in_one_timeout(void **state)
{
    (void)state;
    enum { THREADS = 8 };
    hf_client *client = open_short(0), *other = must_open();
    hf_lock   *locks[MANY], *held = must_mutex(other, "waits/0", NULL), *lock = must_mutex(client, "waits/0", NULL);
    acquirer   a[THREADS];
    int        done = 0;

    must_acquire(held, HF_NOWAIT);
    make_many(locks, client, "waits", true);
    for (int i = 0; i < MANY; i++)
        assert_status(HF_OK, hf_acquire_start(locks[i], HF_FOREVER, done_count, &done));
    for (int i = 0; i < THREADS; i++)
        acquirer_start(&a[i], lock, HF_FOREVER, 0);
    must_wait_for_waiters(client, "waits/0", MANY + THREADS);
    must_reach(other, "waits/0", 1, MANY + THREADS);
    block();
    int64_t from_ms = now_ms();
    hf_close(client, 0);
    assert_true(now_ms() - from_ms < ALLOWED_MS);
    for (int i = 0; i < THREADS; i++) {
        acquirer_join(&a[i]);
        assert_status(HF_ECLOSED, a[i].status);
    }
    assert_int_equal(done, MANY);
    unblock();
    must_release(held);
    free_many(locks);
    hf_free(lock);
    hf_free(held);
    must_close(other);
}

/* hf_free() must not wait while the worker undoes the claims of all other handles. */
static void freeing_one_of_many_waiting_handles_is_bounded(void **state)
{
    (void)state;
    hf_client *client = open_short(0), *other = must_open();
    hf_lock   *locks[MANY], *held = must_mutex(other, "frees/0", NULL);
    int        done = 0;

    must_acquire(held, HF_NOWAIT);
    make_many(locks, client, "frees", true);
    for (int i = 0; i < MANY; i++)
        assert_status(HF_OK, hf_acquire_start(locks[i], HF_FOREVER, done_count, &done));
    must_wait_for_waiters(client, "frees/0", MANY);
    must_reach(other, "frees/0", 1, MANY);
    block();
    for (int i = 0; i + 1 < MANY; i++) /* each now has a claim to undo */
        assert_status(HF_OK, hf_cancel(locks[i]));
    sleep_ms(50);
    int64_t from_ms = now_ms();
    hf_free(locks[MANY - 1]);
    assert_true(now_ms() - from_ms < ALLOWED_MS);
    locks[MANY - 1] = NULL;
    unblock();
    must_release(held);
    must_reach(other, NULL, 0, 0);
    free_many(locks);
    hf_free(held);
    must_close(client);
    must_close(other);
}

static void hf_all_is_released_within_one_timeout(void **state)
{
    (void)state;
    hf_client *client = open_short(0);
    hf_lock   *members[MANY], *all;
    hf_error   err;

    make_many(members, client, "set", false);
    assert_status(HF_OK, hf_all(&all, members, MANY, NULL, NULL));
    must_acquire(all, 20000);
    block();
    int64_t from_ms = now_ms();
    assert_status(HF_EUNREACHABLE, hf_release(all, &err));
    assert_true(now_ms() - from_ms < ALLOWED_MS);
    for (int i = 0; i < MANY; i++)
        assert_int_equal(hf_left(members[i]), 0);
    assert_status(HF_NOT_OWNER, hf_release(all, NULL));
    unblock();
    must_reach(client, NULL, 0, 0); /* the pending releases are delivered */
    must_acquire(all, 20000);
    block();
    from_ms = now_ms();
    hf_free(all);
    assert_true(now_ms() - from_ms < ALLOWED_MS);
    unblock();
    must_reach(client, NULL, 0, 0);
    free_many(members);
    must_close(client);
}

static void *take_and_end(void *arg)
{
    return hf_acquire(arg, 20000, NULL, NULL) == HF_OK ? NULL : thread_error("hf_acquire");
}

/* Many threads hold read locks through one handle. */
static void freeing_a_handle_of_many_owners_is_bounded(void **state)
{
    (void)state;
    hf_client *client = open_short(0);
    hf_lock   *lock = must_reader(client, "owners", NULL);

    for (int i = 0; i < MANY; i++) {
        pthread_t thread;
        void     *failed;
        assert_int_equal(pthread_create(&thread, NULL, take_and_end, lock), 0);
        pthread_join(thread, &failed);
        assert_null(failed);
    }
    must_hold(client, "owners", MANY, 0);
    block();
    int64_t from_ms = now_ms();
    hf_free(lock);
    assert_true(now_ms() - from_ms < ALLOWED_MS);
    unblock();
    must_reach(client, NULL, 0, 0);
    must_close(client);
}

static int begin(void **state)
{
    (void)state;
    store_begin("sqlite:");
    return 0;
}

static int end(void **state)
{
    (void)state;
    if (is_blocked())
        unblock();
    store_end();
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_release_is_retried_until_its_lease_ends, begin, end),
        cmocka_unit_test_setup_teardown(an_unanswered_renewal_prolongs_release_retries, begin, end),
        cmocka_unit_test_setup_teardown(closing_does_not_wait_for_pending_releases, begin, end),
        cmocka_unit_test_setup_teardown(closing_ends_many_waits_in_one_timeout, begin, end),
        cmocka_unit_test_setup_teardown(freeing_one_of_many_waiting_handles_is_bounded, begin, end),
        cmocka_unit_test_setup_teardown(hf_all_is_released_within_one_timeout, begin, end),
        cmocka_unit_test_setup_teardown(freeing_a_handle_of_many_owners_is_bounded, begin, end),
    };
    return cmocka_run_group_tests_name("deadlines", tests, NULL, NULL);
}

/* SPDX-License-Identifier: MIT */
/*
 * Stores that keep the contract but behave unlike the built-in ones: they are slow, grant short leases, fail only
 * one kind of request, or leave wrong results in a failed request. A holder must never trust a grant that has ended.
 */
#include <stdio.h>
#include <string.h>

#include <holdfast/store.h>

#include "mock_store.h"

#define AWAIT(condition)                                                                                               \
    do {                                                                                                               \
        for (int64_t end_ms = now_ms() + 20000; !(condition) && now_ms() < end_ms;)                                    \
            sleep_ms(1);                                                                                               \
        assert_true(condition);                                                                                        \
    } while (0)

static hf_client *open_mock(const char *url, const hf_client_options *options)
{
    hf_client *client;
    hf_error   err;
    int        status = hf_open(&client, url, options, &err);

    assert_status_err(HF_OK, status, &err);
    return client;
}

/* The store writes HF_RENEWAL_RENEWED for each claim, then fails the request. */
static void a_failed_renewal_does_not_extend_the_deadline(void **state)
{
    (void)state;
    hf_client *client = open_mock("mock:", HF_CLIENT_OPTIONS(.watchdog_ms = 2400));
    hf_lock   *lock = must_mutex(client, "believed", NULL);

    mock.fails_renewal = true;
    must_acquire(lock, HF_NOWAIT);
    int64_t granted_ms = now_ms();
    assert_status(HF_EUNREACHABLE, hf_renew(lock, 60000, NULL));
    assert_true(hf_left(lock) <= 2400);
    while (hf_left(lock) > 0 && now_ms() - granted_ms < 30000) /* the renewer keeps retrying */
        sleep_ms(10);
    assert_true(mock.renewals > 2);
    assert_true(now_ms() - granted_ms < 10000);
    AWAIT(mock_holders("believed") == 0);
    assert_status(HF_LOST, hf_release(lock, NULL));
    hf_free(lock);
    hf_close(client, 1000);
}

/* The granted lease is shorter than the request took. The client must repeat the attempt. */
static void a_grant_that_arrives_expired_is_requested_again(void **state)
{
    (void)state;
    hf_client *client = open_mock("mock:", HF_CLIENT_OPTIONS(.server_timeout_ms = 5000));
    hf_lock   *lock = must_mutex(client, "mean", NULL);

    mock.short_lease_ms = 150;
    mock.short_leases = 1;
    mock.attempt_ms = 400;
    mock.slow_attempts = 1;
    hf_grant grant = must_acquire(lock, 1000);
    assert_true(grant.left_ms > 0);
    assert_true(hf_left(lock) > 0);
    assert_int_equal(mock.attempts, 2);
    must_release(lock);

    mock.short_lease_ms = 10000; /* the granted lease counts, not the requested one */
    mock.short_leases = 1;
    grant = must_acquire(lock, 1000);
    assert_in_range(grant.left_ms, 1, 10000);
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

static void await_renewals(int more)
{
    int seen = mock.renewals;

    AWAIT(mock.renewals >= seen + more);
}

/* A third of these leases would be 20 minutes. */
static void again_ms_brings_a_renewal_forward(void **state)
{
    (void)state;
    hf_client *client = open_mock("mock:", HF_CLIENT_OPTIONS(.watchdog_ms = 3600000));
    hf_lock   *renewed = must_mutex(client, "wished", NULL);
    hf_lock   *fixed = must_mutex(client, "wished too", HF_OPTIONS(.lease_ms = 3600000));
    hf_grant   grant;

    mock.votes = 3;
    mock.again_ms = 30;
    grant = must_acquire(renewed, HF_NOWAIT);
    assert_int_equal(grant.votes, 3);
    await_renewals(3);
    assert_in_range(mock.left_ms, 3500000, 3600000);
    must_release(renewed);

    must_acquire(fixed, HF_NOWAIT);
    await_renewals(3);
    int seen = mock.renewals;
    mock.again_ms = 0;
    AWAIT(mock.renewals > seen);
    seen = mock.renewals;
    sleep_ms(300);
    assert_true(mock.renewals <= seen + 1);
    must_release(fixed);
    hf_free(renewed);
    hf_free(fixed);
    must_close(client);
}

/* The client must check the claim right after the renewal, not a third of the lease (20 minutes) later. */
static void a_notification_during_a_renewal_is_not_lost(void **state)
{
    (void)state;
    hf_client *client = open_mock("mock:", HF_CLIENT_OPTIONS(.watchdog_ms = 3600000));
    hf_lock   *lock = must_mutex(client, "broken meanwhile", NULL);

    mock.again_ms = 30;
    must_acquire(lock, HF_NOWAIT);
    mock.breaks_renewed = true;
    AWAIT(hf_left(lock) == 0);
    sleep_ms(5); /* hf_left() rounds the last millisecond down to 0 */
    assert_status(HF_LOST, hf_release(lock, NULL));
    hf_free(lock);
    must_close(client);
}

/* The first members expire while the last one is being acquired, so hf_all must start over. */
static void hf_all_retries_when_a_member_expires(void **state)
{
    (void)state;
    hf_client *client = open_mock("mock:", HF_CLIENT_OPTIONS(.server_timeout_ms = 5000));
    hf_lock   *members[3], *all;
    char       name[32];

    for (int i = 0; i < 3; i++) {
        snprintf(name, sizeof(name), "lasts/%d", i);
        members[i] = must_mutex(client, name, HF_OPTIONS(.lease_ms = 2000));
    }
    assert_status(HF_OK, hf_all(&all, members, 3, NULL, NULL));
    mock.fast_attempts = 2;
    mock.attempt_ms = 2100;
    mock.slow_attempts = 1;
    must_acquire(all, 20000);
    assert_true(hf_left(all) > 0);
    assert_true(mock.attempts >= 6);
    must_release(all);
    hf_free(all);
    for (int i = 0; i < 3; i++)
        hf_free(members[i]);
    must_close(client);
}

static void hf_all_outlasts_a_full_store_once_it_has_waited(void **state)
{
    (void)state;
    hf_client *client = open_mock("mock:", NULL), *other = open_mock("mock:", NULL);
    hf_lock   *members[] = {must_mutex(client, "busy", NULL), must_mutex(client, "full", NULL)}, *all;
    hf_lock   *rival = must_mutex(other, "busy", HF_OPTIONS(.lease_ms = 2000));

    assert_status(HF_OK, hf_all(&all, members, 2, NULL, NULL));
    mock.is_full = true;
    assert_status(HF_EEXHAUSTED, hf_acquire(all, 20000, NULL, NULL));
    mock.is_full = true;
    must_acquire(rival, HF_NOWAIT);
    must_acquire(all, 20000);
    hf_free(all);
    hf_free(members[0]);
    hf_free(members[1]);
    hf_free(rival);
    must_close(client);
    must_close(other);
}

/* Renewals keep the grant alive beyond its first lease. The retries of the downgrade must last as long. */
static void a_downgrade_is_retried_while_the_grant_lives(void **state)
{
    (void)state;
    hf_client  *client = open_mock("mock:", HF_CLIENT_OPTIONS(.watchdog_ms = 2400, .server_timeout_ms = 400));
    hf_lock    *writer = must_writer(client, "down", NULL), *reader = must_reader(client, "down", NULL);
    hf_snapshot stats = {.size = sizeof(stats)};

    must_acquire(writer, HF_NOWAIT);
    must_acquire(reader, HF_NOWAIT);
    mock.fails_release = true;
    assert_status(HF_EUNREACHABLE, hf_release(writer, NULL));
    sleep_ms(5000); /* beyond the lease that the grant had at the downgrade */
    assert_true(hf_left(reader) > 0);
    assert_false(mock_is_shared("down"));
    mock.fails_release = false;
    AWAIT(mock_is_shared("down"));
    assert_true(hf_left(reader) > 0);
    must_release(reader);
    assert_int_equal(mock_holders("down"), 0);
    AWAIT(hf_stats(client, &stats) == HF_OK && stats.undelivered == 0);
    hf_free(writer);
    hf_free(reader);
    must_close(client);
}

/* The store's clock goes back between unanswered attempts, so the first attempt has the highest not_after_us. */
static void a_tombstone_covers_every_unanswered_attempt(void **state)
{
    (void)state;
    hf_client *client = open_mock("mock:", NULL);
    hf_lock   *lock = must_mutex(client, "late", NULL);

    mock.clock_back_ms = 60000;
    mock.fails_attempt = true;
    assert_status(HF_EUNREACHABLE, hf_acquire(lock, 1500, NULL, NULL));
    mock.fails_attempt = false;
    assert_true(mock.attempts > 1);
    assert_true(mock.releases > 0);
    assert_false(mock.short_tombstone);
    hf_free(lock);
    must_close(client);
}

/* The cancel comes while a timed-out acquire is undoing its claim. */
static void a_cancel_that_comes_too_late_ends_the_next_wait(void **state)
{
    (void)state;
    hf_client *client = open_mock("mock:", NULL), *other = open_mock("mock:", NULL);
    hf_lock   *lock = must_mutex(client, "swallow", NULL), *held = must_mutex(other, "swallow", NULL);
    acquirer   a;

    must_acquire(held, HF_NOWAIT);
    mock.pauses_release = true;
    acquirer_start(&a, lock, 100, 0);
    AWAIT(mock.releases > 0);
    assert_status(HF_OK, hf_cancel(lock));
    mock.pauses_release = false;
    acquirer_join(&a);
    assert_true(a.status == HF_BUSY || a.status == HF_CANCELLED);
    if (a.status == HF_BUSY) {
        int64_t from_ms = now_ms();
        assert_status(HF_CANCELLED, hf_acquire(lock, 20000, NULL, NULL));
        assert_true(now_ms() - from_ms < 5000);
    }
    assert_status(HF_BUSY, hf_acquire(lock, HF_NOWAIT, NULL, NULL)); /* the cancel applies only once */
    must_release(held);
    hf_free(lock);
    hf_free(held);
    must_close(client);
    must_close(other);
}

/* The cancel comes during the last member's attempt. That acquire may succeed, and the next one is not cancelled. */
static void a_late_cancel_of_hf_all_does_not_persist(void **state)
{
    (void)state;
    hf_client *client = open_mock("mock:", NULL);
    hf_lock   *members[2] = {must_mutex(client, "stick/1", NULL), must_mutex(client, "stick/2", NULL)}, *all;
    acquirer   a;

    assert_status(HF_OK, hf_all(&all, members, 2, NULL, NULL));
    mock.paused_attempt = 2;
    acquirer_start(&a, all, 20000, 0);
    AWAIT(mock.attempts == 2);
    assert_status(HF_OK, hf_cancel(all));
    mock.paused_attempt = 0;
    acquirer_join(&a);
    assert_true(a.status == HF_OK || a.status == HF_CANCELLED);
    must_acquire(all, 20000);
    must_release(all);
    assert_int_equal(mock_holders("stick/1") + mock_holders("stick/2"), 0);
    hf_free(all);
    hf_free(members[0]);
    hf_free(members[1]);
    must_close(client);
}

/* The first handle is freed, while a level of another handle keeps the grant alive. */
static void a_renewal_does_not_use_a_freed_handle(void **state)
{
    (void)state;
    enum { N = 40 };
    hf_client *client = open_mock("mock:", NULL);
    hf_lock   *first = must_mutex(client, "noted", HF_OPTIONS(.note = MOCK_NOTE));
    hf_lock   *nested = must_mutex(client, "noted", HF_OPTIONS(.note = MOCK_NOTE)), *others[N];

    for (int i = 0; i < N; i++)
        others[i] = must_mutex(client, "other", HF_OPTIONS(.note = "for a bin"));
    mock.again_ms = 10;
    must_acquire(first, HF_NOWAIT);
    must_acquire(nested, HF_NOWAIT);
    must_release(first);
    for (int i = 0; i < N; i++) /* fills the allocator's cache */
        hf_free(others[i]);
    hf_free(first);
    for (int i = 0; i < N; i++) /* reuses the freed handle's memory */
        others[i] = must_mutex(client, "other", HF_OPTIONS(.note = "not yours!"));
    await_renewals(3);
    assert_false(mock.wrong_note);
    assert_true(hf_left(nested) > 0);
    must_release(nested);
    for (int i = 0; i < N; i++)
        hf_free(others[i]);
    hf_free(nested);
    must_close(client);
}

/* Only the store's close() completes the renewal. LeakSanitizer would report a leaked grant. */
static void closing_with_a_renewal_in_flight_leaks_nothing(void **state)
{
    (void)state;
    hf_client *client = open_mock("mock-deferred:", NULL);
    hf_lock   *lock = must_mutex(client, "in-flight", NULL);

    mock.again_ms = 10;
    must_acquire(lock, HF_NOWAIT);
    AWAIT(mock.renewals_waiting == 1);
    assert_status(HF_OK, hf_close(client, 1000));
    assert_int_equal(mock_holders("in-flight"), 0);
    hf_free(lock);
}

/* The store takes one request at a time, and needs two server timeouts for the first batch. */
static void hf_all_sends_smaller_batches_to_a_slow_store(void **state)
{
    (void)state;
    enum { N = 40 };
    hf_client *client = open_mock("mock:", HF_CLIENT_OPTIONS(.server_timeout_ms = 1000));
    hf_lock   *members[N], *all;
    char       name[32];

    for (int i = 0; i < N; i++) {
        snprintf(name, sizeof(name), "slow/%d", i);
        members[i] = must_mutex(client, name, NULL);
    }
    assert_status(HF_OK, hf_all(&all, members, N, NULL, NULL));
    mock.attempt_ms = 50;
    mock.slow_attempts = -1;
    must_acquire(all, 60000);
    hf_free(all);
    for (int i = 0; i < N; i++)
        hf_free(members[i]);
    must_close(client);
}

/* Attempts and releases are slow. For all members together they would take many server timeouts. */
static void hf_all_gives_up_within_one_timeout(void **state)
{
    (void)state;
    enum { N = 24 };
    hf_client *client = open_mock("mock:", HF_CLIENT_OPTIONS(.server_timeout_ms = 1500));
    hf_lock   *members[N], *all;
    char       name[32];

    for (int i = 0; i < N; i++) {
        snprintf(name, sizeof(name), "asked/%d", i);
        members[i] = must_mutex(client, name, NULL);
    }
    assert_status(HF_OK, hf_all(&all, members, N, NULL, NULL));
    mock.attempt_ms = mock.release_ms = 1100;
    mock.slow_attempts = -1;
    int64_t from_ms = now_ms();
    assert_status(HF_EUNREACHABLE, hf_acquire(all, HF_NOWAIT, NULL, NULL));
    assert_true(now_ms() - from_ms < 10000);
    assert_int_equal(hf_left(all), 0);
    mock.attempt_ms = mock.release_ms = 0;
    must_acquire(all, 10000); /* pending releases block the names only briefly */
    must_release(all);
    hf_free(all);
    for (int i = 0; i < N; i++)
        hf_free(members[i]);
    must_close(client);
}

/* The releases time out one after another, so a retry is always due. */
static void pending_releases_do_not_starve_renewals(void **state)
{
    (void)state;
    enum { N = 6 };
    hf_client *client = open_mock("mock:", HF_CLIENT_OPTIONS(.watchdog_ms = 3000, .server_timeout_ms = 400));
    hf_lock   *pending[N], *kept = must_mutex(client, "kept", NULL);
    char       name[32];

    for (int i = 0; i < N; i++) {
        snprintf(name, sizeof(name), "pending/%d", i);
        pending[i] = must_mutex(client, name, HF_OPTIONS(.lease_ms = 60000));
        must_acquire(pending[i], HF_NOWAIT);
    }
    mock.release_ms = 5000;
    for (int i = 0; i < N; i++)
        assert_status(HF_EUNREACHABLE, hf_release(pending[i], NULL));
    must_acquire(kept, HF_NOWAIT);
    for (int64_t until_ms = now_ms() + 6000; now_ms() < until_ms; sleep_ms(50))
        assert_true(hf_left(kept) > 0);
    mock.release_ms = 0;
    must_release(kept);
    for (int i = 0; i < N; i++)
        hf_free(pending[i]);
    hf_free(kept);
    must_close(client);
}

typedef struct registrar {
    hf_store_ops       ops;
    pthread_barrier_t *barrier;
    int                status;
} registrar;

static void *register_run(void *arg)
{
    registrar *r = arg;

    pthread_barrier_wait(r->barrier);
    r->status = hf_store_register(&r->ops);
    return NULL;
}

/* Many threads register one scheme. This case runs last, because a store cannot be unregistered. */
static void a_scheme_is_added_once(void **state)
{
    (void)state;
    enum { THREADS = 8, SCHEMES = 10 };
    static registrar registrars[SCHEMES][THREADS];
    static char      schemes[SCHEMES][16];

    for (int scheme = 0; scheme < SCHEMES; scheme++) {
        pthread_barrier_t barrier;
        pthread_t         threads[THREADS];
        int               added = 0;
        snprintf(schemes[scheme], sizeof(schemes[scheme]), "once%d", scheme);
        pthread_barrier_init(&barrier, NULL, THREADS);
        for (int i = 0; i < THREADS; i++) {
            registrars[scheme][i] = (registrar){.ops = *mock_store_ops(), .barrier = &barrier};
            registrars[scheme][i].ops.scheme = schemes[scheme];
            assert_int_equal(pthread_create(&threads[i], NULL, register_run, &registrars[scheme][i]), 0);
        }
        for (int i = 0; i < THREADS; i++) {
            pthread_join(threads[i], NULL);
            added += registrars[scheme][i].status == HF_OK;
            assert_true(registrars[scheme][i].status == HF_OK || registrars[scheme][i].status == HF_EINVALID);
        }
        assert_int_equal(added, 1);
        pthread_barrier_destroy(&barrier);
    }
}

static int begin(void **state)
{
    (void)state;
    mock_reset();
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_failed_renewal_does_not_extend_the_deadline, begin),
        cmocka_unit_test_setup(a_grant_that_arrives_expired_is_requested_again, begin),
        cmocka_unit_test_setup(again_ms_brings_a_renewal_forward, begin),
        cmocka_unit_test_setup(a_notification_during_a_renewal_is_not_lost, begin),
        cmocka_unit_test_setup(hf_all_retries_when_a_member_expires, begin),
        cmocka_unit_test_setup(hf_all_outlasts_a_full_store_once_it_has_waited, begin),
        cmocka_unit_test_setup(a_downgrade_is_retried_while_the_grant_lives, begin),
        cmocka_unit_test_setup(a_tombstone_covers_every_unanswered_attempt, begin),
        cmocka_unit_test_setup(a_cancel_that_comes_too_late_ends_the_next_wait, begin),
        cmocka_unit_test_setup(a_late_cancel_of_hf_all_does_not_persist, begin),
        cmocka_unit_test_setup(a_renewal_does_not_use_a_freed_handle, begin),
        cmocka_unit_test_setup(closing_with_a_renewal_in_flight_leaks_nothing, begin),
        cmocka_unit_test_setup(hf_all_gives_up_within_one_timeout, begin),
        cmocka_unit_test_setup(hf_all_sends_smaller_batches_to_a_slow_store, begin),
        cmocka_unit_test_setup(pending_releases_do_not_starve_renewals, begin),
        cmocka_unit_test_setup(a_scheme_is_added_once, begin),
    };
    return cmocka_run_group_tests_name("unusual stores", tests, NULL, NULL);
}

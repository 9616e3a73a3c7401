/* SPDX-License-Identifier: MIT */
/* Ownership. A thread owns a grant through any handle of the client, or a handle owns it for any thread. */
#include <poll.h>
#include <stdio.h>

#include "lib/heap.h"
#include "suite.h"

static uint64_t requests_sent(hf_client *client)
{
    hf_snapshot stats = stats_of(client);

    return stats.attempts + stats.releases + stats.renewals;
}

static void a_thread_takes_its_own_name_again_at_no_cost(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *lock = must_mutex(client, "again", NULL);

    hf_grant first = must_acquire(lock, HF_NOWAIT);
    uint64_t before = requests_sent(client);
    for (int i = 2; i <= 50; i++) {
        hf_grant grant = must_acquire(lock, i % 2 ? HF_NOWAIT : HF_FOREVER);
        assert_int_equal(grant.level, i);
        assert_true(grant.fence == first.fence);
    }
    for (int i = 2; i <= 50; i++)
        must_release(lock);
    assert_int_equal(requests_sent(client), before);
    assert_true(hf_left(lock) > 0);
    assert_claims(client, "again", 1, 0);
    must_release(lock);
    assert_claims(client, "again", 0, 0);
    assert_status(HF_NOT_OWNER, hf_release(lock, NULL));
    hf_free(lock);
    must_close(client);
}

/* Nested code with its own handle does not deadlock. Each acquire needs a release, in any order. */
static void two_handles_of_one_thread_are_one_owner(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *outer = must_mutex(client, "nested", NULL), *inner = must_mutex(client, "nested", NULL);

    must_acquire(outer, HF_NOWAIT);
    hf_grant grant = must_acquire(inner, HF_FOREVER);
    assert_int_equal(grant.level, 2);
    must_release(outer);
    assert_true(hf_left(inner) > 0);
    assert_claims(client, "nested", 1, 0);
    must_release(inner);
    assert_claims(client, "nested", 0, 0);
    hf_free(outer);
    hf_free(inner);
    must_close(client);
}

static void freeing_a_handle_releases_only_its_own_level(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *outer = must_mutex(client, "nested-free", NULL), *inner = must_mutex(client, "nested-free", NULL);

    must_acquire(outer, HF_NOWAIT);
    must_acquire(inner, HF_NOWAIT);
    hf_free(outer);
    assert_claims(client, "nested-free", 1, 0);
    assert_true(hf_left(inner) > 0);
    must_release(inner);
    must_reach(client, "nested-free", 0, 0);
    hf_free(inner);
    must_close(client);
}

static void another_thread_is_another_owner(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *lock = must_mutex(client, "threads", NULL);
    acquirer   a;

    must_acquire(lock, HF_NOWAIT);
    acquirer_start(&a, lock, HF_NOWAIT, 0);
    acquirer_join(&a);
    assert_status(HF_BUSY, a.status);
    acquirer_start(&a, lock, WAIT_MS, 0);
    must_wait_for_waiters(client, "threads", 1);
    must_release(lock);
    acquirer_join(&a);
    assert_status_err(HF_OK, a.status, &a.err);
    assert_status(HF_OK, a.released);
    assert_claims(client, "threads", 0, 0);
    hf_free(lock);
    must_close(client);
}

static void another_client_is_another_owner(void **state)
{
    (void)state;
    hf_client *client = open_client(), *other = open_client();
    hf_lock   *lock = must_mutex(client, "clients", NULL), *second = must_mutex(other, "clients", NULL);

    must_acquire(lock, HF_NOWAIT);
    assert_status(HF_BUSY, hf_acquire(second, HF_NOWAIT, NULL, NULL));
    must_release(lock);
    hf_free(lock);
    hf_free(second);
    must_close(client);
    must_close(other);
}

static void *foreign_release(void *arg)
{
    static int results[4];
    hf_lock   *lock = arg;

    results[0] = hf_release(lock, NULL);
    results[1] = hf_renew(lock, 0, NULL);
    results[2] = (int)hf_left(lock);
    results[3] = hf_fence(lock) != 0;
    return results;
}

static void a_release_by_another_thread_changes_nothing(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *lock = must_mutex(client, "foreign", NULL);
    pthread_t  thread;
    void      *results;

    must_acquire(lock, HF_NOWAIT);
    pthread_create(&thread, NULL, foreign_release, lock);
    pthread_join(thread, &results);
    assert_status(HF_NOT_OWNER, ((int *)results)[0]);
    assert_status(HF_NOT_OWNER, ((int *)results)[1]);
    assert_int_equal(((int *)results)[2], 0);
    assert_int_equal(((int *)results)[3], 0);
    assert_true(hf_left(lock) > 0);
    assert_claims(client, "foreign", 1, 0);
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

static void *release_by_value(void *arg)
{
    return (void *)(intptr_t)hf_release(arg, NULL);
}

/* Thread pools and event loops need this. */
static void a_handle_owned_lock_is_released_by_any_thread(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *lock = must_mutex(client, "handle", HF_OPTIONS(.owner = HF_OWNER_HANDLE));
    acquirer   a;
    pthread_t  thread;
    void      *status;

    acquirer_start(&a, lock, HF_NOWAIT, -1);
    acquirer_join(&a); /* the thread has ended, and the handle keeps the grant */
    assert_status(HF_OK, a.status);
    assert_true(hf_left(lock) > 0);
    assert_true(hf_fence(lock) == a.grant.fence);
    pthread_create(&thread, NULL, release_by_value, lock);
    pthread_join(thread, &status);
    assert_status(HF_OK, (int)(intptr_t)status);
    assert_claims(client, "handle", 0, 0);
    hf_free(lock);
    must_close(client);
}

static void a_handle_owned_lock_never_reenters(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *lock = must_mutex(client, "never", HF_OPTIONS(.owner = HF_OWNER_HANDLE));
    hf_lock   *thread_owned = must_mutex(client, "never", NULL);
    acquirer   a;

    must_acquire(lock, HF_NOWAIT);
    assert_status(HF_BUSY, hf_acquire(lock, HF_NOWAIT, NULL, NULL));
    assert_status(HF_BUSY, hf_acquire(lock, 50, NULL, NULL));
    assert_status(HF_BUSY, hf_acquire(thread_owned, HF_NOWAIT, NULL, NULL));
    assert_true(hf_left(lock) > 0);
    acquirer_start(&a, lock, WAIT_MS, 20); /* the same handle waits for itself */
    must_wait_for_waiters(client, "never", 1);
    must_release(lock);
    acquirer_join(&a);
    assert_status(HF_OK, a.status);
    assert_status(HF_OK, a.released);
    assert_claims(client, "never", 0, 0);
    hf_free(lock);
    hf_free(thread_owned);
    must_close(client);
}

/* A thread ends without releasing. A later thread that reuses its id must not inherit the grant. */
static void a_new_thread_is_not_the_old_owner(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *lock = must_mutex(client, "reused", HF_OPTIONS(.lease_ms = SHORT_LEASE_MS));
    acquirer   first, second;

    int64_t from_ms = now_ms();
    acquirer_start(&first, lock, HF_NOWAIT, -1);
    acquirer_join(&first);
    assert_status(HF_OK, first.status);
    for (int i = 0; i < 20; i++) {
        acquirer_start(&second, lock, HF_NOWAIT, 0);
        acquirer_join(&second);
        if (now_ms() - from_ms > SHORT_LEASE_MS - 100)
            break;
        assert_status(HF_BUSY, second.status);
    }
    acquirer_start(&second, lock, 10000, 0);
    acquirer_join(&second);
    assert_status(HF_OK, second.status);
    assert_int_equal(second.grant.level, 1);
    assert_true(second.grant.fence > first.grant.fence);
    assert_status(HF_OK, second.released);
    assert_claims(client, "reused", 0, 0);
    hf_free(lock);
    must_close(client);
}

static void record_grant(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    (void)lock;
    (void)err;
    hf_grant *got = arg;

    *got = grant ? *grant : (hf_grant){.level = 1};
    got->waited_us = status; /* the field is borrowed to return the status */
}

static int64_t dispatch_until_done(hf_client *client, hf_grant *got)
{
    int64_t until_ms = now_ms() + 10000;

    while (got->level == 0 && now_ms() < until_ms) {
        struct pollfd p = {.fd = hf_fd(client), .events = POLLIN};
        poll(&p, 1, 100);
        assert_true(hf_dispatch(client) >= 0);
    }
    assert_int_equal(got->level, 1);
    return got->waited_us;
}

/* A thread holds the read lock through one handle, while a second handle owns a separate grant of the name. */
static void grants_of_a_handle_and_a_thread_stay_separate(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *mine = must_reader(client, "mistaken", NULL), *started = must_reader(client, "mistaken", NULL);
    hf_grant   got = {0}, gone = {0}, grant;

    grant = must_acquire(mine, HF_NOWAIT);
    assert_status(HF_OK, hf_acquire_start(started, HF_NOWAIT, record_grant, &got));
    assert_status(HF_OK, (int)dispatch_until_done(client, &got));
    assert_claims(client, "mistaken", 2, 0);
    assert_true(hf_fence(started) == got.fence);
    assert_true(hf_fence(mine) == grant.fence);
    assert_true(got.fence != grant.fence);
    assert_status(HF_OK, hf_renew(started, 50000, NULL));
    assert_true(hf_left(started) > 40000 && hf_left(mine) <= 30000);
    assert_status(HF_OK, hf_release_start(started, record_grant, &gone));
    assert_status(HF_OK, (int)dispatch_until_done(client, &gone));
    assert_true(hf_left(mine) > 0); /* the thread still holds its read lock */
    const seen_claims *seen = must_list(client, "mistaken");
    assert_int_equal(seen->held, 1);
    assert_true(seen->of[0].fence == grant.fence);
    must_release(mine);
    assert_claims(client, "mistaken", 0, 0);
    hf_free(mine);
    hf_free(started);
    must_close(client);
}

/* Returns whether the heap has grown by 8 bytes per handle. */
static bool reentries_leak(hf_client *client)
{
    size_t before = 0;

    for (int i = 0; i < 5000; i++) {
        hf_lock *inner = must_mutex(client, "for-days", NULL);
        assert_int_equal(must_acquire(inner, HF_NOWAIT).level, 2);
        must_release(inner);
        hf_free(inner);
        if (i == 100)
            before = heap_bytes();
    }
    return heap_bytes() >= before + 40000;
}

/* Models a program that holds a lock for days and re-enters it with a new handle for each request. A store's own
 * threads may allocate meanwhile, as for a sweep's connection, but only a leak shows in every round. */
static void nested_handles_that_are_freed_leave_nothing(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *outer = must_mutex(client, "for-days", NULL);

    must_acquire(outer, HF_NOWAIT);
    for (int round = 1; reentries_leak(client); round++)
        assert_true(round < 20);
    must_release(outer);
    assert_claims(client, "for-days", 0, 0);
    hf_free(outer);
    must_close(client);
}

static void *take_and_end(void *arg)
{
    return hf_acquire(arg, HF_NOWAIT, NULL, NULL) == HF_OK ? NULL : thread_error("hf_acquire");
}

/* The grant of an ended thread cannot be released, so the client drops it when it is lost. */
static void grants_of_ended_threads_are_forgotten(void **state)
{
    (void)state;
    hf_client *client = must_open_with(SHORT_WATCHDOG);
    hf_lock   *lock = must_reader(client, "ended", NULL);

    for (int i = 0; i < 10; i++) {
        pthread_t thread;
        void     *failed;
        assert_int_equal(pthread_create(&thread, NULL, take_and_end, lock), 0);
        pthread_join(thread, &failed);
        assert_null(failed);
    }
    WAIT_UNTIL(stats_of(client).lost == 10 && stats_of(client).holds == 0);
    hf_free(lock);
    must_close(client);
}

#define CONTENDERS 32
static struct contention {
    hf_lock *lock;
    int64_t  until_ms;
    int      inside, worst, counter; /* protected only by the lock under test */
    int      errors, successes;      /* atomic */
} contention;

static void *contend(void *arg)
{
    (void)arg;
    for (int round = 0; round == 0 || now_ms() < contention.until_ms; round++) {
        int status = hf_acquire(contention.lock, WAIT_MS, NULL, NULL);
        if (status != HF_OK) {
            __atomic_add_fetch(&contention.errors, 1, __ATOMIC_RELAXED);
            continue;
        }
        int inside = __atomic_add_fetch(&contention.inside, 1, __ATOMIC_SEQ_CST);
        int seen = __atomic_load_n(&contention.counter, __ATOMIC_RELAXED);
        if (inside > 1)
            __atomic_store_n(&contention.worst, inside, __ATOMIC_RELAXED);
        sleep_us(100);
        __atomic_store_n(&contention.counter, seen + 1, __ATOMIC_RELAXED);
        __atomic_sub_fetch(&contention.inside, 1, __ATOMIC_SEQ_CST);
        __atomic_add_fetch(&contention.successes, 1, __ATOMIC_RELAXED);
        if (hf_release(contention.lock, NULL) != HF_OK)
            __atomic_add_fetch(&contention.errors, 1, __ATOMIC_RELAXED);
    }
    return NULL;
}

static void threads_that_share_a_handle_exclude_each_other(void **state)
{
    (void)state;
    hf_client *client = open_client();
    pthread_t  threads[CONTENDERS];

    contention = (struct contention){.lock = must_mutex(client, "contended", NULL), .until_ms = now_ms() + 1500};
    for (int i = 0; i < CONTENDERS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, contend, NULL), 0);
    for (int i = 0; i < CONTENDERS; i++)
        pthread_join(threads[i], NULL);
    assert_int_equal(contention.errors, 0);
    assert_int_equal(contention.worst, 0);
    assert_int_equal(contention.counter, contention.successes);
    assert_true(contention.successes >= CONTENDERS);
    assert_claims(client, "contended", 0, 0);
    hf_free(contention.lock);
    must_close(client);
}

static const struct CMUnitTest tests[] = {
    cmocka_unit_test(a_thread_takes_its_own_name_again_at_no_cost),
    cmocka_unit_test(two_handles_of_one_thread_are_one_owner),
    cmocka_unit_test(freeing_a_handle_releases_only_its_own_level),
    cmocka_unit_test(another_thread_is_another_owner),
    cmocka_unit_test(another_client_is_another_owner),
    cmocka_unit_test(a_release_by_another_thread_changes_nothing),
    cmocka_unit_test(a_handle_owned_lock_is_released_by_any_thread),
    cmocka_unit_test(a_handle_owned_lock_never_reenters),
    cmocka_unit_test(a_new_thread_is_not_the_old_owner),
    cmocka_unit_test(grants_of_a_handle_and_a_thread_stay_separate),
    cmocka_unit_test(nested_handles_that_are_freed_leave_nothing),
    cmocka_unit_test(grants_of_ended_threads_are_forgotten),
    cmocka_unit_test(threads_that_share_a_handle_exclude_each_other),
};
API_GROUP(group_owners, "owners", tests);

/* SPDX-License-Identifier: MIT */
/* Waits: how they end, what they cost, and that an abandoned wait leaves nothing behind. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "suite.h"

static void a_wait_is_cancelled(void **state)
{
    (void)state;
    hf_client *client = open_client(), *other = open_client();
    hf_lock   *lock = must_mutex(client, "cancel", NULL), *second = must_mutex(other, "cancel", NULL);
    acquirer   a[3];

    must_acquire(lock, HF_NOWAIT);
    for (int i = 0; i < 3; i++)
        acquirer_start(&a[i], second, HF_FOREVER, 0);
    must_wait_for_waiters(other, "cancel", 3);
    int64_t from_us = now_us();
    assert_status(HF_OK, hf_cancel(second));
    for (int i = 0; i < 3; i++) {
        acquirer_join(&a[i]);
        assert_status(HF_CANCELLED, a[i].status);
        assert_int_equal(a[i].err.status, HF_CANCELLED);
    }
    assert_true(now_us() - from_us < WAKE_US);
    must_reach(client, "cancel", 1, 0); /* no waiter stays in the queue */
    must_release(lock);
    must_acquire(second, HF_NOWAIT); /* the handle is usable */
    must_release(second);
    assert_claims(client, "cancel", 0, 0);
    hf_free(lock);
    hf_free(second);
    must_close(client);
    must_close(other);
}

static void a_cancel_before_the_wait_ends_the_next_one(void **state)
{
    (void)state;
    hf_client *client = open_client(), *other = open_client();
    hf_lock   *lock = must_mutex(client, "before", NULL), *second = must_mutex(other, "before", NULL);

    must_acquire(lock, HF_NOWAIT);
    assert_status(HF_OK, hf_cancel(second));
    assert_status(HF_CANCELLED, hf_acquire(second, HF_FOREVER, NULL, NULL));
    assert_status(HF_BUSY, hf_acquire(second, 20, NULL, NULL)); /* only one wait is cancelled */
    must_reach(client, "before", 1, 0);
    must_release(lock);
    hf_free(lock);
    hf_free(second);
    must_close(client);
    must_close(other);
}

static void a_cancel_concerns_one_handle(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *lock = must_mutex(client, "one", NULL), *b = must_mutex(client, "one", NULL);
    hf_lock   *c = must_mutex(client, "one", NULL);
    acquirer   first, second;

    must_acquire(lock, HF_NOWAIT);
    acquirer_start(&first, b, HF_FOREVER, 0);
    acquirer_start(&second, c, WAIT_MS, 0);
    must_wait_for_waiters(client, "one", 2);
    assert_status(HF_OK, hf_cancel(b));
    acquirer_join(&first);
    assert_status(HF_CANCELLED, first.status);
    must_release(lock);
    acquirer_join(&second);
    assert_status(HF_OK, second.status);
    assert_status(HF_OK, second.released);
    assert_claims(client, "one", 0, 0);
    hf_free(lock);
    hf_free(b);
    hf_free(c);
    must_close(client);
}

/* The cancel comes at a random moment. The acquire either returns a grant or leaves no claim. */
static void a_cancelled_acquire_is_granted_or_leaves_no_claim(void **state)
{
    (void)state;
    hf_client *client = open_client(), *other = open_client();
    hf_lock   *lock = must_mutex(client, "cancel-race", NULL),
            *second = must_mutex(other, "cancel-race", HF_OPTIONS(.fair = true));
    uint64_t rng = 22;
    int      cancelled = 0;

    for (int i = 0; i < 150; i++) {
        acquirer a;
        bool     held = rng_below(&rng, 2);
        bool     stays_held = held && i % 8 == 0; /* on a slow server, a release would always come in time */
        if (held)
            must_acquire(lock, HF_NOWAIT);
        acquirer_start(&a, second, WAIT_MS, -1);
        sleep_us(rng_below(&rng, 400));
        hf_cancel(second);
        if (held && !stays_held)
            must_release(lock);
        acquirer_join(&a);
        if (stays_held)
            must_release(lock);
        if (a.status == HF_OK) {
            assert_claims(client, "cancel-race", 1, 0);
            assert_status(HF_OK, hf_break(client, "cancel-race", NULL, NULL, NULL));
        } else {
            assert_status(HF_CANCELLED, a.status);
            must_reach(client, "cancel-race", 0, 0);
            cancelled++;
        }
        /* A new handle has neither the ended thread's grant nor a pending cancel. */
        hf_free(second);
        second = must_mutex(other, "cancel-race", HF_OPTIONS(.fair = true));
    }
    assert_true(cancelled > 0);
    must_reach(client, "cancel-race", 0, 0);
    hf_free(lock);
    hf_free(second);
    must_close(client);
    must_close(other);
}

static void closing_ends_the_waits(void **state)
{
    (void)state;
    hf_client *client = open_client(), *other = open_client();
    hf_lock   *lock = must_mutex(client, "close", NULL), *second = must_mutex(other, "close", NULL);
    acquirer   a[4];

    must_acquire(lock, HF_NOWAIT);
    for (int i = 0; i < 4; i++)
        acquirer_start(&a[i], second, HF_FOREVER, 0);
    must_wait_for_waiters(other, "close", 4);
    int64_t from_us = now_us();
    assert_status(HF_OK, hf_close(other, WAIT_MS));
    for (int i = 0; i < 4; i++) {
        acquirer_join(&a[i]);
        assert_status(HF_ECLOSED, a[i].status);
    }
    assert_true(now_us() - from_us < PROMPT_US);
    must_reach(client, "close", 1, 0);
    must_release(lock);
    assert_claims(client, "close", 0, 0);
    hf_free(lock);
    hf_free(second);
    must_close(client);
}

typedef struct user {
    hf_lock *lock;
    int      unexpected; /* a status that the header does not allow */
} user;

static void *use_until_closed(void *arg)
{
    user *u = arg;

    for (;;) {
        int status = hf_acquire(u->lock, 20, NULL, NULL);
        if (status == HF_OK)
            status = hf_release(u->lock, NULL);
        if (status == HF_ECLOSED)
            return NULL;
        if (status != HF_OK && status != HF_BUSY && status != HF_LOST) {
            u->unexpected = status;
            return NULL;
        }
    }
}

/* Every thread that uses the client gets HF_ECLOSED. No thread hangs, and no claim is left. */
static void closing_is_safe_while_other_threads_lock(void **state)
{
    (void)state;
    enum { N = 6 };
    hf_client *watcher = open_client();
    char       name[32];

    for (int round = 0; round < 25; round++) {
        hf_client *client = open_client();
        user       users[N];
        pthread_t  threads[N];
        for (int i = 0; i < N; i++) {
            snprintf(name, sizeof(name), "midst-%d", i % 2);
            users[i] = (user){.lock = must_mutex(client, name, i % 3 ? NULL : HF_OPTIONS(.fair = true))};
            assert_int_equal(pthread_create(&threads[i], NULL, use_until_closed, &users[i]), 0);
        }
        sleep_ms(round % 10);
        int status = hf_close(client, WAIT_MS);
        assert_status(HF_OK, status);
        for (int i = 0; i < N; i++) {
            pthread_join(threads[i], NULL);
            assert_status(0, users[i].unexpected);
            hf_free(users[i].lock);
        }
        must_reach(watcher, NULL, 0, 0);
    }
    must_close(watcher);
}

/* Reads the client's stats once its waiters have stopped sending attempts. */
static void stats_at_rest(hf_client *client, hf_snapshot *now)
{
    uint64_t attempts;
    int      polls = 0;

    hf_stats(client, now);
    do {
        attempts = now->attempts;
        sleep_ms(150);
        hf_stats(client, now);
    } while (now->attempts != attempts && ++polls < 30);
}

/* A waiter uses almost no processor time and sends almost no requests. */
static void a_waiter_costs_next_to_nothing(void **state)
{
    (void)state;
    hf_client  *client = open_client(), *other = open_client();
    hf_lock    *lock = must_mutex(client, "idle-wait", NULL), *second = must_mutex(other, "idle-wait", NULL);
    hf_snapshot before = {.size = sizeof(before)}, after = {.size = sizeof(after)};
    acquirer    a[8];

    must_acquire(lock, HF_NOWAIT);
    for (int i = 0; i < 8; i++)
        acquirer_start(&a[i], second, HF_FOREVER, 0);
    must_wait_for_waiters(other, "idle-wait", 8);
    int64_t cpu;
    int     rounds = 0;
    do { /* the store may still be opening connections, and a TLS library reads the system's CAs for each */
        stats_at_rest(other, &before);
        cpu = cpu_us();
        sleep_ms(2000);
        cpu = cpu_us() - cpu;
        hf_stats(other, &after);
    } while (cpu >= 100000 && ++rounds < 3);
    assert_true(after.attempts - before.attempts <= 8);
    assert_int_equal(after.waiting, 8);
    assert_true(cpu < 100000); /* 5 % of a processor would mean polling */
    must_release(lock);
    for (int i = 0; i < 8; i++) {
        acquirer_join(&a[i]);
        assert_status(HF_OK, a[i].status);
        assert_status(HF_OK, a[i].released);
    }
    assert_claims(client, "idle-wait", 0, 0);
    hf_free(lock);
    hf_free(second);
    must_close(client);
    must_close(other);
}

static void an_endless_wait_ends_when_the_holder_expires(void **state)
{
    (void)state;
    hf_client *client = open_client(), *other = open_client();
    hf_lock   *lock = must_mutex(client, "endless", HF_OPTIONS(.lease_ms = 700)),
            *second = must_mutex(other, "endless", NULL);

    int64_t from_us = now_us();
    must_acquire(lock, HF_NOWAIT);
    must_acquire(second, HF_FOREVER);
    assert_in_range(now_us() - from_us, 700000, 5000000);
    assert_status(HF_LOST, hf_release(lock, NULL));
    assert_claims(client, "endless", 1, 0);
    must_release(second);
    hf_free(lock);
    hf_free(second);
    must_close(client);
    must_close(other);
}

/* The release comes at a random moment between the waiter's refusal and its sleep. */
static void a_release_on_the_way_to_sleep_is_not_missed(void **state)
{
    (void)state;
    hf_client *client = open_client(), *other = open_client();
    hf_lock   *lock = must_mutex(client, "release-race", NULL), *second = must_mutex(other, "release-race", NULL);
    uint64_t   rng = 48;

    for (int i = 0; i < 300; i++) {
        acquirer a;
        must_acquire(lock, HF_NOWAIT);
        acquirer_start(&a, second, WAIT_MS, 0);
        sleep_us(rng_below(&rng, 400));
        int64_t freed_us = now_us();
        must_release(lock);
        acquirer_join(&a);
        assert_status(HF_OK, a.status);
        assert_status(HF_OK, a.released);
        assert_true(a.entered_us - freed_us < PROMPT_US);
    }
    assert_claims(client, "release-race", 0, 0);
    hf_free(lock);
    hf_free(second);
    must_close(client);
    must_close(other);
}

/* Counts completions by status: granted, busy, cancelled, other. */
static void done_count(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    (void)lock;
    (void)grant;
    (void)err;
    ((int *)arg)[status == HF_OK ? 0 : status == HF_BUSY ? 1 : status == HF_CANCELLED ? 2 : 3]++;
}

static void dispatch_until(hf_client *client, int *counts, int total)
{
    int64_t until_ms = now_ms() + 3 * WAIT_MS;

    while (counts[0] + counts[1] + counts[2] + counts[3] < total && now_ms() < until_ms) {
        assert_true(hf_dispatch(client) >= 0);
        sleep_ms(1);
    }
    assert_int_equal(counts[0] + counts[1] + counts[2] + counts[3], total);
}

/* A client sends new acquires in their order of arrival. */
static void await_first_attempts(hf_client *client)
{
    hf_lock *last = must_mutex(client, "last-in-line", NULL);

    must_acquire(last, HF_FOREVER);
    must_release(last);
    hf_free(last);
}

static void waits_for_many_names_leak_nothing(void **state)
{
    (void)state;
    enum { N = 1000 };
    hf_client *client = open_client(), *other = open_client();
    hf_lock  **held = calloc(N, sizeof(*held)), **waits = calloc(N, sizeof(*waits));
    int        counts[4] = {0}, fds = fds_open(), threads = threads_running();
    char       name[32];

    for (int i = 0; i < N; i++) {
        snprintf(name, sizeof(name), "many-names-%d", i);
        held[i] = must_mutex(client, name, NULL);
        waits[i] = must_mutex(other, name, NULL);
        must_acquire(held[i], HF_NOWAIT);
        if (i % 3 == 1)
            assert_status(HF_OK, hf_acquire_start(waits[i], 1, done_count, counts));
    }
    /* The endless waits begin last. On MySQL most of them poll, which would slow each acquire above. */
    for (int i = 0; i < N; i++)
        if (i % 3 != 1)
            assert_status(HF_OK, hf_acquire_start(waits[i], HF_FOREVER, done_count, counts));
    await_first_attempts(other);
    for (int i = 2; i < N; i += 3)
        assert_status(HF_OK, hf_cancel(waits[i]));
    for (int i = 0; i < N; i += 3)
        must_release(held[i]);
    dispatch_until(other, counts, N);
    assert_int_equal(counts[0], (N + 2) / 3);
    assert_int_equal(counts[1], (N + 1) / 3);
    assert_int_equal(counts[2], N / 3);
    assert_int_equal(counts[3], 0);
    for (int i = 0; i < N; i++) {
        hf_free(waits[i]);
        hf_free(held[i]);
    }
    must_reach(client, NULL, 0, 0);
    /* MySQL has two listeners, each with a session. Redlock has five servers. A client of Kubernetes has eight idle
     * connections, eight more during a large renewal, and five streams. libcurl takes three descriptors for each. */
    int more_fds = store_is("mysql:") ? 24 : store_is("redlock:") ? 5 * 8 : store_is("kubernetes:") ? 2 * 21 * 3 : 8;
    assert_true(fds_open() <= fds + more_fds);
    /* A client of etcd has up to 13 workers. One of Kubernetes has listeners and renewing threads besides. */
    int more_threads = store_is("mysql:") || store_is("etcd:") ? 24 : store_is("kubernetes:") ? 32 : 8;
    WAIT_UNTIL(threads_running() <= threads + more_threads); /* a database's senders end when they are idle */
    free(held);
    free(waits);
    must_close(client);
    must_close(other);
}

/* Waits end by a grant, a timeout or a cancel. None of them leaks a descriptor, a thread or a claim. */
static void waits_leave_nothing_behind(void **state)
{
    (void)state;
    hf_client *client = open_client(), *other = open_client();
    hf_lock   *lock = must_mutex(client, "no-leak", NULL), *second = must_mutex(other, "no-leak", NULL);
    acquirer   a;
    int        fds = -1, threads = -1;

    for (int i = 0; i < 300; i++) {
        must_acquire(lock, HF_NOWAIT);
        if (i % 3 == 0) {
            assert_status(HF_BUSY, hf_acquire(second, 1, NULL, NULL));
            must_release(lock);
        } else if (i % 3 == 1) {
            acquirer_start(&a, second, 10000, 0);
            if (i < 30) /* the baseline must include the threads and descriptors that the first real wait creates */
                must_wait_for_waiters(other, "no-leak", 1);
            sleep_us(300);
            must_release(lock);
            acquirer_join(&a);
            assert_status(HF_OK, a.status);
        } else {
            hf_cancel(second);
            assert_status(HF_CANCELLED, hf_acquire(second, 10000, NULL, NULL));
            must_release(lock);
        }
        if (i == 30) {
            fds = fds_open();
            threads = threads_running();
        }
    }
    /* a database client's pool may still grow, and Redlock may subscribe at more of its servers */
    WAIT_UNTIL(fds_open() <= fds + (store_is("mysql:") || store_is("postgresql:") || store_is("redlock:") ? 16 : 0));
    WAIT_UNTIL(threads_running() <= threads + 1);
    assert_claims(client, "no-leak", 0, 0);
    hf_free(lock);
    hf_free(second);
    must_close(client);
    must_close(other);
}

static const struct CMUnitTest tests[] = {
    cmocka_unit_test(a_wait_is_cancelled),
    cmocka_unit_test(a_cancel_before_the_wait_ends_the_next_one),
    cmocka_unit_test(a_cancel_concerns_one_handle),
    QUEUE_CASE(a_cancelled_acquire_is_granted_or_leaves_no_claim),
    cmocka_unit_test(closing_ends_the_waits),
    QUEUE_CASE(closing_is_safe_while_other_threads_lock),
    cmocka_unit_test(a_waiter_costs_next_to_nothing),
    cmocka_unit_test(an_endless_wait_ends_when_the_holder_expires),
    cmocka_unit_test(a_release_on_the_way_to_sleep_is_not_missed),
    cmocka_unit_test(waits_for_many_names_leak_nothing),
    cmocka_unit_test(waits_leave_nothing_behind),
};
API_GROUP(group_waiting, "waiting", tests);

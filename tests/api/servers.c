/* SPDX-License-Identifier: MIT */
/* What servers need: stops, dropping a request, and the downgrade of a lock that its handle owns. */
#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

#include "lib/proxy.h"
#include "suite.h"

#define BY_HANDLE HF_OPTIONS(.owner = HF_OWNER_HANDLE)
#define PENDING 100 /* no status */

typedef struct waiter {
    hf_lock  *lock;
    hf_stop   stop;
    int       status;
    pthread_t thread;
} waiter;

static void *wait_and_release(void *arg)
{
    waiter *w = arg;

    w->status = hf_acquire_stoppable(w->lock, HF_FOREVER, &w->stop, NULL, NULL);
    if (w->status == HF_OK)
        w->status = hf_release(w->lock, NULL);
    return NULL;
}

static void waiter_start(waiter *w, hf_lock *lock)
{
    *w = (waiter){.lock = lock, .stop = HF_STOP_INIT};
    assert_int_equal(pthread_create(&w->thread, NULL, wait_and_release, w), 0);
}

static int waiter_join(waiter *w)
{
    pthread_join(w->thread, NULL);
    return w->status;
}

static void record_status(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    (void)lock, (void)grant, (void)err;
    *(int *)arg = status;
}

static int await_status(hf_client *client, const int *status)
{
    WAIT_UNTIL(hf_dispatch(client) >= 0 && *status != PENDING);
    return *status;
}

static hf_stop *signalled;

static void on_signal(int number)
{
    (void)number;
    hf_stop_request(signalled);
}

/* The handler interrupts the waiting thread itself. The members of the hf_all are of two clients. */
static void a_signal_handler_ends_a_wait(void **state)
{
    (void)state;
    hf_client *a = open_client(), *b = open_client();
    hf_lock   *held = must_mutex(a, "signal", NULL), *all;
    hf_lock   *members[] = {must_mutex(b, "signal", NULL), must_mutex(a, "also", NULL)};
    waiter     w;

    assert_status(HF_OK, hf_all(&all, members, 2, NULL, NULL));
    must_acquire(held, WAIT_MS);
    signalled = &w.stop;
    sigaction(SIGUSR1, &(struct sigaction){.sa_handler = on_signal}, NULL);
    for (int i = 0; i < 2; i++) {
        waiter_start(&w, i == 0 ? members[0] : all);
        must_wait_for_waiters(b, "signal", 1);
        pthread_kill(w.thread, SIGUSR1);
        assert_status(HF_CANCELLED, waiter_join(&w));
        assert_claims(a, NULL, 1, 0);
    }
    signal(SIGUSR1, SIG_DFL);
    hf_free(all);
    hf_free(members[0]);
    hf_free(members[1]);
    hf_free(held);
    must_close(a);
    must_close(b);
}

static void a_stop_ends_only_its_own_wait(void **state)
{
    (void)state;
    enum { THREADS = 200, KEPT = 4 };
    static waiter waiters[THREADS];
    hf_client    *client = open_client();
    hf_lock      *held = must_mutex(client, "crowd", NULL), *lock = must_mutex(client, "crowd", NULL);

    must_acquire(held, WAIT_MS);
    for (int i = 0; i < THREADS; i++)
        waiter_start(&waiters[i], lock);
    WAIT_UNTIL(stats_of(client).waiting == THREADS);
    for (int i = KEPT; i < THREADS; i++)
        hf_stop_request(&waiters[i].stop);
    for (int i = KEPT; i < THREADS; i++)
        assert_status(HF_CANCELLED, waiter_join(&waiters[i]));
    assert_int_equal(stats_of(client).waiting, KEPT);
    must_release(held);
    for (int i = 0; i < KEPT; i++)
        assert_status(HF_OK, waiter_join(&waiters[i]));
    WAIT_UNTIL(must_list(client, "crowd")->total == 0);
    hf_free(held);
    hf_free(lock);
    must_close(client);
}

/* Behind its handle's own grant, a wait has no timer. So only the stop can wake it. */
static void a_late_stop_does_not_fail_the_next_acquire(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *lock = must_mutex(client, "late", BY_HANDLE);
    hf_stop    stop = HF_STOP_INIT;
    int        status = PENDING;

    assert_status(HF_OK, hf_acquire_stoppable(lock, WAIT_MS, &stop, NULL, NULL));
    assert_status(HF_OK, hf_acquire_stoppable_start(lock, HF_FOREVER, &stop, record_status, &status));
    sleep_ms(50);
    errno = EDOM;
    hf_stop_request(&stop);
    assert_int_equal(errno, EDOM);
    assert_status(HF_CANCELLED, await_status(client, &status));
    must_release(lock);
    hf_stop_request(&stop);
    assert_status(HF_CANCELLED, hf_acquire_stoppable(lock, WAIT_MS, &stop, NULL, NULL));
    must_acquire(lock, WAIT_MS);
    must_release(lock);
    hf_stop_reset(&stop);
    assert_status(HF_OK, hf_acquire_stoppable(lock, WAIT_MS, &stop, NULL, NULL));
    hf_free(lock);
    must_close(client);
}

/* The handles are dropped at different points of their acquire, and their stops with them. */
static void a_dropped_request_leaves_nothing(void **state)
{
    (void)state;
    hf_client *client = open_client(), *other = open_client();
    hf_lock   *held = must_mutex(client, "drop", NULL);
    int        status = PENDING;

    must_acquire(held, WAIT_MS);
    for (int i = 0; i < 16; i++) {
        hf_lock *lock = must_mutex(client, i % 2 == 0 ? "drop" : "drop-free", NULL);
        hf_stop *stop = calloc(1, sizeof *stop);
        assert_status(HF_OK, hf_acquire_stoppable_start(lock, HF_FOREVER, stop, record_status, &status));
        sleep_us(i * i * 50);
        hf_free_start(lock);
        free(stop);
    }
    WAIT_UNTIL(stats_of(client).waiting == 0 && must_list(other, NULL)->total == 1);
    assert_int_equal(hf_dispatch(client), 0);
    hf_free_start(held);
    hf_free_start(NULL);
    assert_status(HF_OK, hf_close(client, 0));
    assert_claims(other, NULL, 0, 0);
    assert_int_equal(status, PENDING);
    must_close(other);
}

/* hf_free() would wait for the server timeout, which is WAIT_MS. */
static void dropping_does_not_wait_for_a_silent_server(void **state)
{
    (void)state;
    char       address[64], url[64];
    hf_client *client;
    int        status = PENDING;

    if (sscanf(test_url, "redis://%63[0-9.:]", address) != 1)
        return; /* the other stores share this code, but not the form of their URLs */
    proxy *link = proxy_start(address);
    snprintf(url, sizeof url, "redis://127.0.0.1:%d", proxy_port(link));
    assert_status(HF_OK, hf_open(&client, url, CLIENT_OPTIONS(), NULL));
    hf_lock *held = must_mutex(client, "silent", NULL), *wanted = must_mutex(client, "silent-2", NULL);
    must_acquire(held, WAIT_MS);
    int rule = proxy_add(link, &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD});
    assert_status(HF_OK, hf_acquire_start(wanted, HF_FOREVER, record_status, &status));
    assert_true(proxy_await(link, rule, 1, WAIT_MS));
    int64_t from_us = now_us();
    hf_free_start(wanted);
    hf_free_start(held);
    assert_true(now_us() - from_us < PROMPT_US);
    proxy_clear(link);
    proxy_release(link);
    WAIT_UNTIL(stats_of(client).waiting == 0 && must_list(client, NULL)->total == 0);
    must_close(client);
    assert_int_equal(status, PENDING);
    proxy_end(link);
}

static void a_handle_downgrades(void **state)
{
    (void)state;
    hf_client *client = must_open_with(SHORT_WATCHDOG), *other = open_client();
    hf_lock   *writer = must_writer(client, "down", BY_HANDLE);
    hf_lock   *reader = must_reader(other, "down", NULL), *rival = must_writer(other, "down", BY_HANDLE);
    char       stamp[HF_STAMP_SIZE];

    assert_status(HF_NOT_OWNER, hf_downgrade(writer, NULL));
    must_acquire(writer, WAIT_MS);
    assert_status(HF_OK, hf_downgrade(writer, NULL));
    assert_status(HF_OK, hf_downgrade(writer, NULL));
    assert_status(HF_EUNSUPPORTED, hf_stamp(writer, stamp, NULL));
    must_acquire(reader, WAIT_MS);
    assert_status(HF_EINVALID, hf_downgrade(reader, NULL));
    must_release(reader);
    assert_status(HF_BUSY, hf_acquire(rival, ONE_RENEWAL_MS, NULL, NULL));
    must_release(writer);
    must_acquire(writer, WAIT_MS);
    assert_status(HF_BUSY, hf_acquire(reader, HF_NOWAIT, NULL, NULL));
    must_release(writer);
    must_acquire(rival, WAIT_MS);
    assert_status(HF_OK, hf_break(other, "down", NULL, NULL, NULL));
    assert_status(HF_LOST, hf_downgrade(rival, NULL));
    assert_status(HF_LOST, hf_release(rival, NULL));
    hf_free(writer);
    hf_free(reader);
    hf_free(rival);
    must_close(client);
    must_close(other);
}

static void a_thread_downgrades_only_its_outermost_level(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *writer = must_writer(client, "levels", NULL);

    must_acquire(writer, WAIT_MS);
    must_acquire(writer, HF_NOWAIT);
    assert_status(HF_EINVALID, hf_downgrade(writer, NULL));
    must_release(writer);
    assert_status(HF_OK, hf_downgrade(writer, NULL));
    assert_status(HF_WOULD_DEADLOCK, hf_acquire(writer, HF_NOWAIT, NULL, NULL));
    must_release(writer);
    assert_claims(client, "levels", 0, 0);
    hf_free(writer);
    must_close(client);
}

static void a_release_may_overtake_a_downgrade(void **state)
{
    (void)state;
    hf_client *client = open_client();
    hf_lock   *writer = must_writer(client, "overtake", BY_HANDLE);

    for (int i = 0; i < 10; i++) {
        int status = PENDING;
        must_acquire(writer, WAIT_MS);
        assert_status(HF_OK, hf_downgrade_start(writer, record_status, &status));
        sleep_us(i * i * 20);
        must_release(writer);
        assert_true(await_status(client, &status) == HF_OK || status == HF_LOST);
        must_reach(client, "overtake", 0, 0);
    }
    hf_free(writer);
    must_close(client);
}

static const struct CMUnitTest tests[] = {
    cmocka_unit_test(a_signal_handler_ends_a_wait),
    cmocka_unit_test(a_stop_ends_only_its_own_wait),
    cmocka_unit_test(a_late_stop_does_not_fail_the_next_acquire),
    cmocka_unit_test(a_dropped_request_leaves_nothing),
    cmocka_unit_test(dropping_does_not_wait_for_a_silent_server),
    cmocka_unit_test(a_handle_downgrades),
    cmocka_unit_test(a_thread_downgrades_only_its_outermost_level),
    cmocka_unit_test(a_release_may_overtake_a_downgrade),
};
API_GROUP(group_servers, "servers", tests);

/* SPDX-License-Identifier: MIT */
/*
 * 5,000 non-blocking acquires wait for 5,000 names in one process with few threads. All of them must succeed, and
 * must leak no channels, connections, descriptors, threads or memory. An argument changes the number of waiters.
 */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lib/heap.h"
#include "stores/redis/fixture.h"

static int waiters = 5000;

typedef struct workload {
    hf_client *holder, *waiter;
    hf_lock  **held, **wanted;
    int        served, failed, released;
} workload;

static void note_grant(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    workload *c = arg;

    (void)lock;
    (void)grant;
    if (status == HF_OK) {
        c->served++;
        return;
    }
    if (c->failed++ == 0)
        print_error("%s: %s\n", hf_status_name(status), err->text);
}

static void note_release(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    workload *c = arg;

    (void)lock;
    (void)grant;
    (void)err;
    c->released += status == HF_OK;
    c->failed += status != HF_OK;
}

/* Dispatches completions until *count reaches `wanted`, for at most wait_ms. */
static void dispatch_until(hf_client *client, const int *count, int wanted, int64_t wait_ms)
{
    struct pollfd p = {.fd = hf_fd(client), .events = POLLIN};
    int64_t       until = now_ms() + wait_ms;

    while (*count < wanted && now_ms() < until) {
        poll(&p, 1, 100);
        hf_dispatch(client);
    }
}

static long resident_kb(void)
{
    long  pages = 0;
    FILE *f = fopen("/proc/self/statm", "r");

    if (f && fscanf(f, "%*d %ld", &pages) != 1)
        pages = 0;
    if (f)
        fclose(f);
    return pages * 4;
}

static void workload_open(workload *c)
{
    char name[32];

    c->held = calloc((size_t)waiters, sizeof(hf_lock *));
    c->wanted = calloc((size_t)waiters, sizeof(hf_lock *));
    c->holder = must_connect(test_url, 20000, 0);
    c->waiter = must_connect(test_url, 20000, 0);
    for (int i = 0; i < waiters; i++) {
        snprintf(name, sizeof(name), "crowd/%d", i);
        c->held[i] = must_mutex(c->holder, name, HF_OPTIONS(.owner = HF_OWNER_HANDLE));
        c->wanted[i] = must_mutex(c->waiter, name, HF_OPTIONS(.owner = HF_OWNER_HANDLE));
    }
}

static void workload_close(workload *c)
{
    for (int i = 0; i < waiters; i++) {
        hf_free(c->held[i]);
        hf_free(c->wanted[i]);
    }
    free(c->held);
    free(c->wanted);
    must_close(c->holder);
    must_close(c->waiter);
}

static int64_t waiting_now(hf_client *client)
{
    hf_snapshot stats = {.size = sizeof(stats)};

    hf_stats(client, &stats);
    return stats.waiting;
}

/* Acquires all names, starts a waiter for each, and hands all of them over. Returns how long the handovers took. */
static int64_t run_round(workload *c)
{
    c->served = c->failed = c->released = 0;
    for (int i = 0; i < waiters; i++)
        must_acquire(c->held[i], 5000);
    for (int i = 0; i < waiters; i++)
        assert_status(HF_OK, hf_acquire_start(c->wanted[i], 300000, note_grant, c));
    int none = 0;
    for (int i = 0; i < 300 && waiting_now(c->waiter) < waiters; i++)
        dispatch_until(c->waiter, &none, 1, 20);
    dispatch_until(c->waiter, &none, 1, 1500); /* lets the first attempts finish */
    assert_int_equal(c->served, 0);
    redis_reset_stats(server);
    int64_t from = now_us();
    for (int i = 0; i < waiters; i++)
        must_release(c->held[i]);
    dispatch_until(c->waiter, &c->served, waiters, 40000);
    int64_t took = now_us() - from;
    print_message("%d waiters on %d names: all served %.2f s after the first release; %d threads, %.2f scripts each\n",
                  waiters, waiters, (double)took / 1e6, threads_running(),
                  (double)redis_calls(server, "evalsha") / waiters);
    assert_int_equal(c->failed, 0);
    assert_int_equal(c->served, waiters);
    for (int i = 0; i < waiters; i++)
        assert_status(HF_OK, hf_release_start(c->wanted[i], note_release, c));
    dispatch_until(c->waiter, &c->released, waiters, 40000);
    assert_int_equal(c->released, waiters);
    return took;
}

static void thousands_of_waiters_are_served_without_leaks(void **state)
{
    workload c = {0};

    (void)state;
    int fds = fds_open(), threads = threads_running();
    workload_open(&c);
    run_round(&c);
    malloc_trim(0);
    long   kb = resident_kb();
    size_t used = heap_bytes();
    run_round(&c);
    /* Each of the two clients has a renewer, a worker and an event loop. */
    assert_true(threads_running() <= threads + 8);
    malloc_trim(0);
    print_message("memory after the first round %ld kB, after the second %ld kB\n", kb, resident_kb());
    assert_true(heap_bytes() < used + (1 << 20));
    assert_within(10000, redis_channels(server) == 0);
    assert_int_equal(must_list(c.holder, NULL)->total, 0);
    workload_close(&c);
    assert_soon(redis_clients(server) == 0);
    must_not_leak(fds, threads);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {fixture_test(thousands_of_waiters_are_served_without_leaks)};

    if (argc > 1)
        waiters = atoi(argv[1]);
    return cmocka_run_group_tests_name("redis, many waiters", tests, fixture_start, fixture_stop);
}

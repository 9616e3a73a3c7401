/* SPDX-License-Identifier: MIT */
/* A healthy server: URLs, the number of requests, the order of waiters, and keys that are no locks. */
#include <inttypes.h>
#include <stdio.h>

#include <holdfast/store.h>

#include "core/stores.h"
#include "fixture.h"
#include "lib/server.h"

static etcd_server server;

static hf_client *open_quiet(void)
{
    return open_url(WAIT_MS, "etcd://%s" QUIET, server.address);
}

/* A client repeats a call that takes seconds, so a stall of the machine may add a few requests. */
static void assert_requests(long before, long count)
{
    assert_in_range(etcd_requests(&server, "") - before, count, count + 8);
}

static void bad_urls_are_explained(void **state)
{
    const char *at = server.address;

    (void)state;
    assert_open_fails(HF_EINVALID, "sesion", "etcd://%s?sesion=5", at);
    assert_open_fails(HF_EINVALID, "1s to 15m", "etcd://%s?session=4000s", at);
    assert_open_fails(HF_EINVALID, "1s to 15m", "etcd://%s?session=0", at);
    assert_open_fails(HF_EINVALID, "with its unit", "etcd://%s?session=30", at);
    assert_open_fails(HF_EINVALID, "1s to 15m", "etcd://%s?session=", at);
    assert_open_fails(HF_EINVALID, "etcds://", "etcd://%s?ca=ca.pem", at);
    assert_open_fails(HF_EINVALID, "needs \"cert\"", "etcds://%s?key=client.key", at);
    assert_open_fails(HF_EINVALID, "missing.pem", "etcds://%s?ca=missing.pem", at);
    assert_open_fails(HF_EINVALID, "password", "etcd://user@%s", at);
    assert_open_fails(HF_EINVALID, "longer", "etcd://%s/%0300d", at, 0);
    assert_open_fails(HF_EUNREACHABLE, "cannot connect", "etcd://127.0.0.1:%d", server_port());
    assert_open_fails(HF_EUNREACHABLE, "client port", "etcd://127.0.0.1:%d", server.metrics_port);
    assert_contains(findings_of(open_url(WAIT_MS, "etcd://%s?session=2m", at)), "after 120 s");
    assert_contains(findings_of(open_url(WAIT_MS, "etcd://127.0.0.1:%d,%s", server_port(), at)), "after 900 s");
}

/* The open ends long before the silent host has used up its timeout, and closes the connection to it. */
static void a_silent_host_is_passed(void **state)
{
    proxy  *silent = proxy_start(server.address);
    int     rule = proxy_add(silent, &(proxy_rule){.way = PROXY_UP, .what = PROXY_SWALLOW});
    int64_t from_ms = now_ms();

    held_mutex(open_url(10 * WAIT_MS, "etcd://127.0.0.1:%d,%s", proxy_port(silent), server.address), "passed");
    assert_true(now_ms() - from_ms < WAIT_MS);
    assert_true(proxy_await(silent, rule, 1, WAIT_MS));
    WAIT_UNTIL(proxy_get_stats(silent).connections == 0);
    close_all(state);
    proxy_end(silent);
}

static void the_folder_is_a_prefix_of_the_keys(void **state)
{
    hf_client *root = open_quiet();

    (void)state;
    held_mutex(open_url(WAIT_MS, "etcd://%s/app", server.address), "job");
    held_mutex(open_url(WAIT_MS, "etcd://%s//app/", server.address), "job");
    must_hold(root, "app/job", 1, 0);
    must_hold(root, "/app/job", 1, 0);
    must_hold(root, NULL, 2, 0);
    assert_status(HF_EINVALID, hf_acquire(mutex_of(root, "_holdfast"), HF_NOWAIT, NULL, NULL));
}

static void a_pair_takes_two_requests_and_a_refusal_one(void **state)
{
    hf_lock *lock = held_mutex(open_quiet(), "pair"), *rival = mutex_of(open_quiet(), "pair");
    long     before = etcd_requests(&server, "");

    (void)state;
    for (int i = 0; i < 50; i++) {
        must_release(lock);
        must_acquire(lock, i % 2 == 0 ? HF_NOWAIT : WAIT_MS);
        assert_status(HF_BUSY, hf_acquire(rival, HF_NOWAIT, NULL, NULL));
    }
    assert_requests(before, 50 * 3);
}

static void once_takes_two_requests_and_a_done_name_one(void **state)
{
    hf_client *client = open_quiet();
    long       before = etcd_requests(&server, "");
    hf_lock   *lock;
    char       name[32];

    (void)state;
    for (int i = 0; i < 40; i++) {
        snprintf(name, sizeof name, "once-%d", i);
        assert_status(HF_OK, hf_once(&lock, client, name, FOR_A_DAY(.request = i % 2 ? "r" : NULL), NULL, NULL));
        must_acquire(owned(lock), WAIT_MS);
        assert_status(HF_OK, hf_complete(lock, "", 0, NULL));
        assert_status(HF_DONE, hf_acquire(lock, WAIT_MS, NULL, NULL));
    }
    assert_requests(before, 40 * 3 + 3); /* the first marks need their leases */
}

/* Counts calls, because newer servers count the end of a stream as a message. */
static long count_keepalives(void)
{
    return (long)etcd_metric(&server, "grpc_server_started_total{grpc_method=\"LeaseKeepAlive\"");
}

/* There are also more locks than fit into one page of a list, or into one transaction of a renewal. */
static void one_keepalive_per_period_renews_all_locks(void **state)
{
    enum { LOCKS = 520, SESSION_S = 9 };
    int64_t     from_ms = now_ms();
    long        before = count_keepalives();
    hf_client  *client = open_url(WAIT_MS, "etcd://%s/many?session=%ds", server.address, SESSION_S);
    hf_snapshot stats = {.size = sizeof stats};
    char        name[32];

    (void)state;
    for (int i = 0; i < LOCKS; i++) {
        snprintf(name, sizeof name, "lock-%d", i);
        held_mutex(client, name);
    }
    sleep_ms(from_ms + (SESSION_S + 1) * 1000 - now_ms());
    must_hold(client, NULL, LOCKS, 0);
    hf_stats(client, &stats);
    assert_int_equal(stats.lost, 0);
    long keepalives = count_keepalives() - before;
    assert_in_range(keepalives, 1, (now_ms() - from_ms) * 3 / (SESSION_S * 1000) + 2);
}

static void a_release_wakes_only_the_next_waiter(void **state)
{
    enum { WAITERS = 20 };
    static acquirer waiters[WAITERS];
    hf_client      *client = open_quiet();

    (void)state;
    for (int counted = 0; counted < 2; counted++) {
        hf_lock    *first = counted ? owned(must_semaphore(client, "line", 1, NULL)) : mutex_of(client, "line");
        hf_snapshot before = {.size = sizeof before}, after = before;
        must_acquire(first, WAIT_MS);
        hf_stats(client, &before);
        for (int i = 0; i < WAITERS; i++) {
            hf_lock *lock = counted ? owned(must_semaphore(client, "line", 1, NULL)) : mutex_of(client, "line");
            acquirer_start(&waiters[i], lock, 2 * WAIT_MS, 0);
            WAIT_UNTIL(must_list(client, "line")->waiting == i + 1);
        }
        must_release(first);
        for (int i = 0; i < WAITERS; i++) {
            assert_enters(&waiters[i]);
            assert_true(i == 0 || waiters[i].entered_us >= waiters[i - 1].left_us);
        }
        hf_stats(client, &after);
        assert_in_range(after.attempts - before.attempts, WAITERS, 6 * WAITERS); /* waking all would take 11 each */
    }
}

static long requests_of_hand_overs(int count)
{
    static acquirer waiters[200];
    hf_client      *client = open_quiet();
    hf_lock        *first = held_mutex(client, "queue");

    for (int i = 0; i < count; i++) {
        acquirer_start(&waiters[i], mutex_of(client, "queue"), 10 * WAIT_MS, 0);
        WAIT_UNTIL(must_list(client, "queue")->waiting == i + 1);
    }
    sleep_ms(300);                                /* lets the last waiter start its watch */
    long before = etcd_requests(&server, "") + 1; /* the last release hands nothing over */
    must_release(first);
    for (int i = 0; i < count; i++) {
        assert_enters(&waiters[i]);
        assert_true(i == 0 || waiters[i].entered_us >= waiters[i - 1].left_us);
    }
    return etcd_requests(&server, "") - before;
}

/* It takes three requests. A waiter that a busy machine keeps from releasing stores its fence, which adds two. */
static void a_hand_over_costs_the_same_for_few_and_many(void **state)
{
    (void)state;
    for (int count = 2; count <= 200; count *= 10) {
        long requests = requests_of_hand_overs(count);
        printf("%d waiters: %.1f requests at the server for each hand-over\n", count, (double)requests / count);
        assert_in_range(requests, count, 5 * count + 8);
    }
}

static void the_list_shows_the_fence_of_a_former_waiter(void **state)
{
    hf_client *client = open_quiet();
    hf_lock   *first = held_mutex(client, "shown");
    acquirer   waiter;

    (void)state;
    acquirer_start(&waiter, mutex_of(client, "shown"), WAIT_MS, -1);
    WAIT_UNTIL(must_list(client, "shown")->waiting == 1);
    must_release(first);
    assert_enters(&waiter);
    WAIT_UNTIL(must_list(client, "shown")->of[0].fence == waiter.grant.fence);
}

/* More waiters enter at once than one renewal rewrites. */
static void the_list_shows_the_fences_of_many_former_waiters(void **state)
{
    enum { WAITERS = 60 };
    static acquirer waiters[WAITERS];
    hf_client      *holder = open_quiet(), *client = open_quiet();
    char            name[32];

    (void)state;
    held_mutex(holder, "session");
    for (int i = 0; i < WAITERS; i++) {
        snprintf(name, sizeof name, "crowd-%d", i);
        held_mutex(holder, name);
        acquirer_start(&waiters[i], mutex_of(client, name), 2 * WAIT_MS, -1);
    }
    WAIT_UNTIL(must_list(client, NULL)->waiting == WAITERS);
    assert_non_null(etcdctl(&server, "lease revoke %" PRIx64, lease_below(&server, "session/")));
    for (int i = 0; i < WAITERS; i++)
        assert_enters(&waiters[i]);
    for (int i = 0; i < WAITERS; i++)
        WAIT_UNTIL(must_list(client, hf_name(waiters[i].lock))->of[0].fence == waiters[i].grant.fence);
}

static void waiters_that_time_out_leave_no_key(void **state)
{
    hf_client *client = open_quiet();
    hf_lock   *holder = held_mutex(open_quiet(), "impatient");
    acquirer   waiters[10];

    (void)state;
    for (int i = 0; i < 10; i++)
        acquirer_start(&waiters[i], mutex_of(client, "impatient"), 100, 0);
    for (int i = 0; i < 10; i++) {
        acquirer_join(&waiters[i]);
        assert_status(HF_BUSY, waiters[i].status);
    }
    must_release(holder);
    assert_int_equal(lease_below(&server, "impatient/"), 0);
    must_acquire(waiters[0].lock, HF_NOWAIT);
}

static void plain_and_nested_keys_are_no_locks(void **state)
{
    hf_client *client = open_quiet();

    (void)state;
    assert_non_null(etcdctl(&server, "put a/config precious"));
    assert_non_null(etcdctl(&server, "put a/b/1f other"));
    must_hold(client, NULL, 0, 0);
    assert_status(HF_EREFUSED, hf_break(client, "a", NULL, NULL, NULL));
    held_mutex(client, "a/b");
    must_acquire(mutex_of(client, "a"), HF_NOWAIT);
    assert_status(HF_OK, hf_break(client, "a", NULL, NULL, NULL));
    must_hold(client, NULL, 1, 0);
    assert_contains(etcdctl(&server, "get a/config"), "precious");
    assert_contains(findings_of(client), "\"a/config\" is not a lock");
}

static void closing_removes_the_session(void **state)
{
    held_mutex(open_url(WAIT_MS, "etcd://%s/closed" QUIET, server.address), "job");
    close_all(state);
    WAIT_UNTIL(lease_below(&server, "closed/") == 0);
}

static void a_refused_batch_is_halved(void **state)
{
    etcd_server strict;
    hf_lock    *locks[20];
    char        name[32];

    assert_true(etcd_start(&strict, ".", &(etcd_setup){.settings = "max-txn-ops: 6\n"}));
    hf_client *client = open_url(WAIT_MS, "etcd://%s?session=9s", strict.address);
    for (int i = 0; i < 20; i++) {
        snprintf(name, sizeof name, "batch-%d", i);
        locks[i] = held_mutex(client, name);
    }
    int64_t first_end_ms = now_ms() + 9000;
    for (int i = 0; i < 20; i++)
        WAIT_UNTIL(hf_left(locks[i]) > 0 && now_ms() + hf_left(locks[i]) > first_end_ms + 1000);
    close_all(state);
    etcd_end(&strict);
}

static void the_check_finds_the_grpc_proxy(void **state)
{
    char        address[32];
    const char *argv[] = {"env",          "ETCD_UNSUPPORTED_ARCH=arm64",
                          "etcd",         "grpc-proxy",
                          "start",        "--endpoints",
                          server.address, "--listen-addr",
                          address,        "--advertise-client-url",
                          address,        NULL};

    snprintf(address, sizeof address, "127.0.0.1:%d", server_port());
    pid_t pid = server_spawn(&(server_process){.argv = argv, .folder = server.folder});
    assert_contains(findings_of(open_url(WAIT_MS, "etcd://%s" QUIET, address)), "danger proxy");
    assert_null(strstr(findings_of(open_quiet()), "proxy"));
    close_all(state);
    server_kill(&pid);
}

static void a_program_cannot_replace_the_store(void **state)
{
    extern const hf_store_ops hf__memory_ops;
    static hf_store_ops       own;

    (void)state;
    own = hf__memory_ops;
    own.scheme = "etcd";
    assert_status(HF_EINVALID, hf_store_register(&own));
    assert_ptr_not_equal(hf__store_find("etcd", NULL, &(int){0}), &own);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        CASE(bad_urls_are_explained),
        CASE(a_silent_host_is_passed),
        CASE(the_folder_is_a_prefix_of_the_keys),
        CASE(a_pair_takes_two_requests_and_a_refusal_one),
        CASE(once_takes_two_requests_and_a_done_name_one),
        CASE(a_release_wakes_only_the_next_waiter),
        CASE(a_hand_over_costs_the_same_for_few_and_many),
        CASE(the_list_shows_the_fence_of_a_former_waiter),
        CASE(the_list_shows_the_fences_of_many_former_waiters),
        CASE(waiters_that_time_out_leave_no_key),
        CASE(plain_and_nested_keys_are_no_locks),
        CASE(closing_removes_the_session),
        CASE(one_keepalive_per_period_renews_all_locks),
        CASE(a_refused_batch_is_halved),
        CASE(the_check_finds_the_grpc_proxy),
        CASE(a_program_cannot_replace_the_store),
    };
    int failed = etcd_start(&server, ".", &(etcd_setup){0}) ? cmocka_run_group_tests(tests, NULL, NULL) : 2;

    etcd_end(&server);
    return failed;
}

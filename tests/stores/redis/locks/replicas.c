/* SPDX-License-Identifier: MIT */
/*
 * ?replicas=N with a master and one replica. A grant is reported only after the replica has it, and is undone
 * otherwise. Waiting for the confirmation does not delay the client's other calls.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lib/proxy.h"
#include "stores/redis/helpers.h"

/* Values of replicas-timeout, for tests that let it expire and for tests that do not. */
#define CONFIRM_MS 500
#define LONG_CONFIRM_MS 20000

static redis_server *master, *replica;

static bool in_sync(void)
{
    return redis_int(master, "WAIT 1 100") == 1;
}

static int start_servers(void **state)
{
    const char *args[] = {"--repl-diskless-sync-delay", "0", NULL};
    char        port[16];
    static char url[64];

    (void)state;
    master = redis_start(&(redis_setup){.args = args});
    replica = redis_start(&(redis_setup){.args = args});
    snprintf(port, sizeof(port), "%d", redis_port(master));
    redis_do(replica, "REPLICAOF 127.0.0.1 %s", port);
    snprintf(url, sizeof(url), "%s?replicas=0", redis_url(master));
    store_begin(url); /* must_open() needs no confirmation */
    return 0;
}

static int stop_servers(void **state)
{
    (void)state;
    store_end();
    redis_end(replica);
    redis_end(master);
    return 0;
}

static int reset(void **state)
{
    (void)state;
    redis_cont(replica);
    redis_do(master, "FLUSHALL");
    assert_within(30000, in_sync());
    return 0;
}

#define replica_test(f) cmocka_unit_test_setup(f, reset)

static hf_client *must_open_confirmed(int confirm_ms, int64_t watchdog_ms)
{
    char url[200];

    snprintf(url, sizeof(url), "%s?replicas=1&replicas-timeout=%dms", redis_url(master), confirm_ms);
    return must_connect(url, confirm_ms + TIMEOUT_MS, watchdog_ms);
}

static void a_reported_grant_is_already_on_the_replica(void **state)
{
    hf_client *client = must_open_confirmed(LONG_CONFIRM_MS, 0);
    char       name[32];

    (void)state;
    redis_do(master, "SCRIPT FLUSH"); /* the first attempt gets NOSCRIPT, and its repeat must be confirmed */
    for (int i = 0; i < 100; i++) {
        snprintf(name, sizeof(name), "name-%d", i);
        hf_lock *lock = must_mutex(client, name, NULL);
        must_acquire(lock, HF_NOWAIT);
        assert_int_equal(redis_int(replica, "EXISTS %s", name), 1);
        must_release(lock);
        hf_free(lock);
    }
    must_close(client);
}

static void an_unconfirmed_grant_is_undone_and_reported(void **state)
{
    hf_client *client = must_open_confirmed(CONFIRM_MS, 0), *other = must_open();
    hf_lock   *lock = must_mutex(client, "undone", NULL), *same = must_mutex(other, "undone", NULL);
    hf_error   err;

    (void)state;
    redis_stop(replica);
    int64_t begun_us = now_us();
    assert_status(HF_ENOQUORUM, hf_acquire(lock, HF_NOWAIT, NULL, &err));
    assert_in_range(now_us() - begun_us, CONFIRM_MS * 900, CONFIRM_MS * 1000 + 3000000);
    if (strstr(err.text, "only 0 of 1 replicas confirmed it in 500 ms; undone") == NULL)
        fail_msg("%s", err.text);
    must_hold(other, "undone", 0, 0);
    must_acquire(same, HF_NOWAIT);
    hf_free(lock);
    must_close(client);

    client = must_open_confirmed(LONG_CONFIRM_MS, 0);
    lock = must_mutex(client, "undone", NULL);
    begun_us = now_us(); /* a refusal needs no confirmation */
    assert_status(HF_BUSY, hf_acquire(lock, HF_NOWAIT, NULL, NULL));
    assert_in_range(now_us() - begun_us, 0, SOON_US);
    must_release(same);
    hf_free(lock);
    hf_free(same);
    must_close(client);
    must_close(other);
}

static void a_waiter_acquires_when_the_replica_returns(void **state)
{
    hf_client *client = must_open_confirmed(CONFIRM_MS, 0);
    hf_lock   *lock = must_mutex(client, "outlasts", NULL);
    acquirer   a;

    (void)state;
    redis_stop(replica);
    acquirer_start(&a, lock, 30000, 0);
    sleep_ms(CONFIRM_MS * 2);
    redis_cont(replica);
    acquirer_join(&a);
    assert_status_err(HF_OK, a.status, &a.err);
    must_hold(client, NULL, 0, 0);
    hf_free(lock);
    must_close(client);
}

#define HELD 20
#define STALLED 3

/* The attempts wait for a stopped replica. Renewals and releases of the same client must not queue behind them. */
static void waiting_for_a_replica_delays_no_other_call(void **state)
{
    enum { WATCHDOG_MS = SHORT_LEASE_MS, STALL_MS = 2 * WATCHDOG_MS + 1000 };
    hf_client *client = must_open_confirmed(STALL_MS, WATCHDOG_MS);
    hf_lock   *held[HELD], *stalled[STALLED];
    acquirer   a[STALLED];
    char       name[32];
    int64_t    worst_us = 0;

    (void)state;
    for (int i = 0; i < HELD; i++) {
        snprintf(name, sizeof(name), "held-%d", i);
        held[i] = must_mutex(client, name, NULL);
        must_acquire(held[i], HF_NOWAIT);
    }
    redis_stop(replica);
    for (int i = 0; i < STALLED; i++) {
        snprintf(name, sizeof(name), "stalled-%d", i);
        stalled[i] = must_mutex(client, name, NULL);
        acquirer_start(&a[i], stalled[i], WATCHDOG_MS, -1);
    }
    sleep_ms(WATCHDOG_MS + 100);
    for (int i = 0; i < HELD; i++) {
        assert_true(hf_left(held[i]) > 0); /* it was renewed */
        int64_t begun_us = now_us();
        must_release(held[i]);
        int64_t took_us = now_us() - begun_us;
        worst_us = took_us > worst_us ? took_us : worst_us;
        sleep_ms(5);
    }
    print_message("the slowest of %d releases beside stalled attempts: %lld us\n", HELD, (long long)worst_us);
    assert_in_range(worst_us, 0, (STALL_MS - WATCHDOG_MS) * 1000 / 2);
    for (int i = 0; i < STALLED; i++) {
        acquirer_join(&a[i]);
        assert_status(HF_ENOQUORUM, a[i].status);
        hf_free(stalled[i]);
    }
    must_reach(client, NULL, 0, 0);
    for (int i = 0; i < HELD; i++)
        hf_free(held[i]);
    must_close(client);
}

/* There are more callers than connections in the WAIT pool. */
static void concurrent_acquires_are_all_confirmed(void **state)
{
    enum { CALLERS = 24 };
    hf_client *client = must_open_confirmed(LONG_CONFIRM_MS, 0);
    hf_lock   *locks[CALLERS];
    acquirer   a[CALLERS];
    char       name[32];

    (void)state;
    int64_t begun_ms = now_ms();
    for (int i = 0; i < CALLERS; i++) {
        snprintf(name, sizeof(name), "many-%d", i);
        locks[i] = i % 3 == 0   ? must_mutex(client, name, HF_OPTIONS(.fair = i % 2 == 0))
                   : i % 3 == 1 ? must_writer(client, name, NULL)
                                : must_semaphore(client, name, 3, NULL);
        acquirer_start(&a[i], locks[i], HF_NOWAIT, 20);
    }
    for (int i = 0; i < CALLERS; i++) {
        acquirer_join(&a[i]);
        assert_status_err(HF_OK, a[i].status, &a[i].err);
        assert_status(HF_OK, a[i].released);
        hf_free(locks[i]);
    }
    assert_true(now_ms() - begun_ms < SOON_MS);
    must_hold(client, NULL, 0, 0);
    must_close(client);
}

/* The connection breaks between the grant and its confirmation, so the outcome is unknown. */
static void a_connection_lost_before_the_confirmation_leaves_no_claim(void **state)
{
    hf_client *client = must_open_confirmed(LONG_CONFIRM_MS, 0), *other = must_open();
    hf_lock   *lock = must_mutex(client, "breaks", NULL);
    acquirer   a;

    (void)state;
    redis_stop(replica);
    acquirer_start(&a, lock, HF_NOWAIT, 0);
    assert_soon(redis_reply_contains(master, "INFO clients", "blocked_clients:1\r"));
    assert_int_equal(redis_int(master, "EXISTS breaks"), 1);
    redis_do(master, "CLIENT KILL TYPE normal SKIPME yes");
    acquirer_join(&a);
    assert_status(HF_EUNREACHABLE, a.status);
    redis_cont(replica);
    must_reach(other, "breaks", 0, 0);
    must_acquire(lock, 5000);
    must_release(lock);
    hf_free(lock);
    must_close(client);
    must_close(other);
}

/* The proxy holds back the request that follows an unconfirmed grant, and delivers it after a later attempt has
 * succeeded. If that request were an undo, it would remove the new grant. */
static void a_late_undo_does_not_remove_a_later_grant(void **state)
{
    proxy     *server_proxy = proxy_start(redis_upstream(master));
    char       url[200];
    hf_client *client;
    acquirer   a;

    (void)state;
    snprintf(url, sizeof(url), "redis://127.0.0.1:%d?replicas=1&replicas-timeout=%dms", proxy_port(server_proxy),
             CONFIRM_MS);
    assert_status(HF_OK, hf_open(&client, url, NULL, NULL));
    hf_lock *lock = must_mutex(client, "late-undo", NULL);
    must_acquire(lock, 5000);
    must_release(lock);
    redis_stop(replica);
    acquirer_start(&a, lock, 30000, -1);
    assert_soon(redis_int(master, "EXISTS late-undo") == 1);
    int rule =
        proxy_add(server_proxy, &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD, .match = "late-undo", .times = 1});
    assert_true(proxy_await(server_proxy, rule, 1, 5000));
    redis_cont(replica);
    proxy_drop_clients(server_proxy, PROXY_RST);
    acquirer_join(&a);
    assert_status_err(HF_OK, a.status, &a.err);
    assert_int_equal(redis_int(master, "EXISTS late-undo"), 1);
    proxy_release(server_proxy);
    sleep_ms(50);
    assert_int_equal(redis_int(master, "EXISTS late-undo"), 1);
    hf_free(lock);
    must_close(client);
    proxy_end(server_proxy);
}

static void a_denied_wait_command_is_reported(void **state)
{
    char       url[300];
    hf_client *client, *other = must_open();
    hf_error   err;

    (void)state;
    redis_do(master, "ACL SETUSER nowait on >pw ~* &* +@all -wait");
    snprintf(url, sizeof(url), "redis://nowait:pw@%s?replicas=1", redis_upstream(master));
    assert_status_err(HF_OK, hf_open(&client, url, NULL, &err), &err);
    hf_lock *lock = must_mutex(client, "nowait", NULL);
    assert_status(HF_EREFUSED, hf_acquire(lock, HF_NOWAIT, NULL, &err));
    if (strstr(err.text, "not confirmed by replicas") == NULL)
        fail_msg("%s", err.text);
    must_hold(other, "nowait", 0, 0);
    hf_free(lock);
    must_close(client);
    must_close(other);
}

static void a_completion_and_a_detach_succeed_only_when_confirmed(void **state)
{
    hf_client *client = must_open_confirmed(CONFIRM_MS, 0);
    hf_lock   *once, *lock = must_mutex(client, "token", NULL);
    char       token[HF_TOKEN_SIZE];

    (void)state;
    assert_status(HF_OK, hf_once(&once, client, "job", FOR_A_DAY(), NULL, NULL));
    must_acquire(once, SOON_MS);
    must_acquire(lock, SOON_MS);
    redis_stop(replica);
    assert_status(HF_ENOQUORUM, hf_complete(once, "result", 6, NULL));
    assert_status(HF_ENOQUORUM, hf_detach(lock, 600000, token, NULL));
    redis_cont(replica);
    assert_soon(hf_detach(lock, 600000, token, NULL) == HF_OK);
    assert_true(redis_pttl(replica, "token") > 500000);
    assert_int_equal(redis_int(replica, "EXISTS holdfast_mark:{job}"), 1);
    hf_free(once);
    hf_free(lock);
    assert_status(HF_OK, hf_close(client, SOON_MS)); /* the repeated completion is confirmed */
}

static void a_renewal_by_the_caller_succeeds_only_when_confirmed(void **state)
{
    hf_client *client = must_open_confirmed(CONFIRM_MS, 0);
    char       token[HF_TOKEN_SIZE];

    (void)state;
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        hf_lock *lock = lock_of_kind(client, kind, kind_names[kind], 60000), *attached;

        must_acquire(lock, SOON_MS);
        assert_soon(hf_detach(lock, 0, token, NULL) == HF_OK);
        assert_status(HF_OK, hf_attach(&attached, client, token, NULL, NULL));
        redis_stop(replica);
        assert_status(HF_ENOQUORUM, hf_renew(attached, 600000, NULL));
        assert_in_range(hf_left(attached), 1, 60000);
        redis_cont(replica);
        assert_soon(hf_renew(attached, 500000, NULL) == HF_OK);
        assert_true(hf_left(attached) > 400000 && redis_pttl(replica, kind_names[kind]) > 400000);
        assert_status(HF_OK, hf_break(client, kind_names[kind], NULL, NULL, NULL));
        assert_status(HF_LOST, hf_renew(attached, 0, NULL));
        hf_free(attached);
        hf_free(lock);
    }
    must_close(client);
}

static void a_mark_that_only_the_master_has_is_not_reported_as_done(void **state)
{
    hf_client *client = must_open_confirmed(CONFIRM_MS, 0), *other = must_open();
    hf_lock   *first, *second;

    (void)state;
    assert_status(HF_OK, hf_once(&first, other, "job", FOR_A_DAY(), NULL, NULL));
    assert_status(HF_OK, hf_once(&second, client, "job", FOR_A_DAY(), NULL, NULL));
    redis_stop(replica);
    must_acquire(first, HF_NOWAIT);
    assert_status(HF_OK, hf_complete(first, "result", 6, NULL));
    assert_status(HF_ENOQUORUM, hf_acquire(second, HF_NOWAIT, NULL, NULL));
    redis_cont(replica);
    assert_status(HF_DONE, hf_acquire(second, SOON_MS, NULL, NULL));
    assert_int_equal(redis_int(replica, "EXISTS holdfast_mark:{job}"), 1);
    hf_free(first);
    hf_free(second);
    must_close(client);
    must_close(other);
}

static void an_unconfirmed_grant_uses_no_try(void **state)
{
    hf_client *client = must_open_confirmed(CONFIRM_MS, 0);
    hf_lock   *once;

    (void)state;
    assert_status(HF_OK, hf_once(&once, client, "job", FOR_A_DAY(.tries = 1), NULL, NULL));
    redis_stop(replica);
    assert_status(HF_ENOQUORUM, hf_acquire(once, HF_NOWAIT, NULL, NULL));
    redis_cont(replica);
    must_acquire(once, SOON_MS);
    assert_int_equal(redis_int(replica, "EXISTS holdfast_mark:{job}"), 1);
    hf_free(once);
    must_close(client);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        replica_test(a_reported_grant_is_already_on_the_replica),
        replica_test(an_unconfirmed_grant_is_undone_and_reported),
        replica_test(a_waiter_acquires_when_the_replica_returns),
        replica_test(waiting_for_a_replica_delays_no_other_call),
        replica_test(concurrent_acquires_are_all_confirmed),
        replica_test(a_connection_lost_before_the_confirmation_leaves_no_claim),
        replica_test(a_denied_wait_command_is_reported),
        replica_test(a_late_undo_does_not_remove_a_later_grant),
        replica_test(a_completion_and_a_detach_succeed_only_when_confirmed),
        replica_test(a_renewal_by_the_caller_succeeds_only_when_confirmed),
        replica_test(a_mark_that_only_the_master_has_is_not_reported_as_done),
        replica_test(an_unconfirmed_grant_uses_no_try),
    };

    return cmocka_run_group_tests_name("redis-replicas", tests, start_servers, stop_servers);
}

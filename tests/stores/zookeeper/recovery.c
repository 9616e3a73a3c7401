/* SPDX-License-Identifier: MIT */
/* The client recovers by itself from servers that restart with older data, and from a reconnect with many watches. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fixture.h"

static void on_lost(hf_lock *lock, void *arg)
{
    (void)lock;
    __atomic_store_n((int *)arg, 1, __ATOMIC_RELEASE);
}

static void shell(const char *command)
{
    assert_int_equal(system(command), 0);
}

/* With `copied`, the server's data is restored from a copy that was made while both sessions existed. Otherwise the
 * data is lost. Either way the server rejects clients that have seen a newer zxid, and never reports an expired
 * session. The copy has the waiter's session but not its node, so the waiter queues again. */
static void check_recovery_from_older_data(const char *name, bool copied)
{
    int        lost = 0;
    hf_client *client = open_directly("session=6s"), *other = open_directly("session=20s");
    hf_lock   *lock = must_mutex(client, name, HF_OPTIONS(.lost = on_lost, .lost_arg = &lost));
    hf_lock   *second = must_mutex(other, name, NULL);
    acquirer   a = {0};

    if (copied) {
        zk_server_kill(&server);
        shell("rm -rf copy && cp -a server/version-2 copy");
        assert_true(zk_server_restart(&server));
    }
    for (int i = 0; i < 20; i++) {
        must_acquire(lock, 20000);
        must_release(lock);
    }
    must_acquire(lock, 20000);
    acquirer_start(&a, second, 120000, 0);
    assert_true(raw_await_count(raw, folder_of(name), 2));
    zk_server_kill(&server);
    if (copied)
        shell("rm -rf server/version-2 && mv copy server/version-2");
    assert_true(copied ? zk_server_restart(&server) : zk_server_restart_empty(&server));
    assert_eventually(__atomic_load_n(&lost, __ATOMIC_ACQUIRE) == 1);
    acquirer_join(&a);
    assert_status(HF_OK, a.status);
    assert_status(HF_LOST, hf_release(lock, NULL));
    must_acquire(lock, 30000);
    must_release(lock);
    hf_free(lock);
    hf_free(second);
    close_client(client);
    close_client(other);
    zookeeper_close(raw); /* the raw client has seen a newer zxid too */
    raw = raw_open(server.port, 60000, NULL);
    assert_non_null(raw);
}

static void a_client_recovers_from_a_rebuilt_server(void **state)
{
    (void)state;
    check_recovery_from_older_data("rebuilt", false);
}

static void a_client_recovers_from_a_restored_server(void **state)
{
    (void)state;
    check_recovery_from_older_data("restored", true);
}

#define WAITS 400

static void on_acquired(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    (void)grant;
    (void)err;
    assert_status(HF_OK, status);
    assert_status(HF_OK, hf_release(lock, NULL));
    ++*(int *)arg;
}

static void dispatch_until(hf_client *client, const int *count, int wanted)
{
    int64_t until_ms = now_ms() + 60000;

    while (*count < wanted && now_ms() < until_ms) {
        hf_dispatch(client);
        sleep_ms(2);
    }
    assert_int_equal(*count, wanted);
}

/* The paths of the watches exceed jute.maxbuffer. If the client restored them in one request, the server would close
 * every new connection, and the client's locks would stay taken. */
static void a_client_with_many_watches_reconnects(void **state)
{
    (void)state;
    hf_client *holder = open_directly("session=60s"), *client = open_via_proxy("session=60s");
    hf_lock   *held[WAITS], *waits[WAITS], *own = must_mutex(client, "many/own", NULL);
    char       name[100];
    int        count = 0;

    must_acquire(own, 20000);
    for (int i = 0; i < WAITS; i++) {
        snprintf(name, sizeof name, "many/a-name-that-is-not-a-short-one-%d", i);
        held[i] = must_mutex(holder, name, HF_OPTIONS(.owner = HF_OWNER_HANDLE));
        waits[i] = must_mutex(client, name, HF_OPTIONS(.owner = HF_OWNER_HANDLE));
        must_acquire(held[i], 20000);
        assert_status(HF_OK, hf_acquire_start(waits[i], 120000, on_acquired, &count));
    }
    assert_eventually(zk_server_stat(&server, "zk_watch_count") == WAITS);
    proxy_drop(server_proxy, PROXY_RST);
    assert_eventually(hf_renew(own, 0, NULL) == HF_OK);
    must_release(own);
    for (int i = 0; i < WAITS; i++)
        must_release(held[i]);
    dispatch_until(client, &count, WAITS);
    for (int i = 0; i < WAITS; i++) {
        hf_free(held[i]);
        hf_free(waits[i]);
    }
    hf_free(own);
    close_client(client);
    close_client(holder);
}

static int setup(void **state)
{
    setenv("JAVA_TOOL_OPTIONS", "-Djute.maxbuffer=20000", 1);
    return fixture_setup(state);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_client_with_many_watches_reconnects),
        cmocka_unit_test(a_client_recovers_from_a_rebuilt_server),
        cmocka_unit_test(a_client_recovers_from_a_restored_server),
    };

    return cmocka_run_group_tests(tests, setup, fixture_teardown);
}

/* SPDX-License-Identifier: MIT */
/*
 * A server that answers is not unreachable (contracts 25 and 26). The client logs in with TLS and a password, through
 * a proxy that delays, holds or drops what it sends.
 */
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fixture.h"
#include "lib/certs.h"
#include "lib/proxy.h"
#include "lib/server.h"

#define TIMEOUT_MS 2000
#define FAR_MS 300 /* each way. Three round trips fit into the timeout, and no login does */
#define LEASE_MS 15000
#define TRIES 5

static proxy *relay;

static proxy *start_relay(void)
{
    char to[32];

    snprintf(to, sizeof to, "127.0.0.1:%d", server.port);
    return proxy_start(to);
}

static int set_up(void **state)
{
    (void)state;
    relay = start_relay();
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    proxy_end(relay);
    return 0;
}

static int create_user(void **state)
{
    char data[PATH_MAX + 8];

    (void)state;
    if (!server.postgres) {
        db_do("CREATE USER far@'%' IDENTIFIED BY 'secret'; GRANT ALL ON locks.* TO far@'%'");
        return 0;
    }
    db_do("CREATE ROLE far LOGIN SUPERUSER PASSWORD 'secret'");
    snprintf(data, sizeof data, "%s/data", server.folder);
    dbserver_kill(&server);
    return server_write_file(data, "pg_hba.conf", "hostssl all far all scram-sha-256\nhost all app all trust\n") &&
                   dbserver_restart(&server)
               ? 0
               : -1;
}

static void move_away(proxy *link, int64_t delay_ms)
{
    proxy_add(link, &(proxy_rule){.way = PROXY_UP, .what = PROXY_DELAY, .delay_ms = delay_ms});
    proxy_add(link, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_DELAY, .delay_ms = delay_ms});
}

static int open_at(hf_client **client, const char *hosts, const char *more, hf_error *err)
{
    char url[PATH_MAX + 256];

    snprintf(url, sizeof url, "%s://far:secret@%s/%s?tls=yes&ca=%s%s", server.postgres ? "postgresql" : "mysql", hosts,
             server.postgres ? "postgres" : "locks", certs_path("ca.pem"), more);
    return hf_open(client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = TIMEOUT_MS, .watchdog_ms = LEASE_MS), err);
}

/* On a busy machine, the server may be silent for a whole timeout. */
static hf_client *must_open_at(const char *hosts, const char *more)
{
    hf_client *client;
    hf_error   err;
    int        status = HF_EUNREACHABLE;

    for (int i = 0; i < TRIES && status == HF_EUNREACHABLE; i++)
        status = open_at(&client, hosts, more, &err);
    assert_status_err(HF_OK, status, &err);
    return client;
}

static hf_client *open_via_relay(const char *more)
{
    char host[32];

    snprintf(host, sizeof host, "127.0.0.1:%d", proxy_port(relay));
    return must_open_at(host, more);
}

/* ---- Far away ---------------------------------------------------------------------------------------------------- */

/* It must be the first case, because the tables are created too. */
static void an_empty_database_is_opened_used_and_checked(void **state)
{
    hf_lock *once;
    int64_t  removed;

    (void)state;
    move_away(relay, FAR_MS);
    hf_client *client = open_via_relay("");
    assert_status(HF_OK, hf_once(&once, client, "far", FOR_A_DAY(.tries = 3), NULL, NULL));
    must_acquire(once, HF_NOWAIT);
    assert_status(HF_OK, hf_break(client, "far", NULL, &removed, NULL));
    assert_int_equal(removed, 1);
    assert_non_null(strstr(db_doctor(client, "waiting"), server.postgres ? "by notifications" : "by named locks"));
    hf_free(once);
    must_close(client);
}

/* The first host is silent, and the others are far. A MySQL URL has one host. */
static void each_host_has_the_whole_timeout(void **state)
{
    char hosts[128];

    (void)state;
    if (!server.postgres)
        return;
    proxy *silent = start_relay();
    int    port = proxy_port(relay);
    proxy_add(silent, &(proxy_rule){.way = PROXY_UP, .what = PROXY_SWALLOW});
    move_away(relay, FAR_MS);
    snprintf(hosts, sizeof hosts, "127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d", proxy_port(silent), port, port);
    must_close(must_open_at(hosts, ""));
    proxy_end(silent);
}

/* No attempt has time for the login. */
static void a_waiter_gets_a_new_connection(void **state)
{
    (void)state;
    move_away(relay, FAR_MS);
    hf_client *client = open_via_relay("");
    hf_lock   *lock = must_mutex(client, "reconnected", NULL);
    proxy_drop(relay, PROXY_RST);
    must_acquire(lock, 30000);
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

/* ---- Silence ----------------------------------------------------------------------------------------------------- */

/* MariaDB's client library would read TLS without a time limit, in the handshake and afterwards. */
static void a_silent_server_is_reported(void **state)
{
    hf_client *client = open_via_relay(""), *other;
    hf_lock   *lock = must_mutex(client, "silent", NULL);
    char       host[32];
    int64_t    from_ms = now_ms();

    (void)state;
    proxy_add(relay, &(proxy_rule){.way = PROXY_UP, .what = PROXY_SWALLOW});
    snprintf(host, sizeof host, "127.0.0.1:%d", proxy_port(relay));
    assert_status(HF_EUNREACHABLE, open_at(&other, host, "", NULL));
    assert_status(HF_EUNREACHABLE, hf_break(client, "silent", NULL, NULL, NULL));
    assert_status(HF_EUNREACHABLE, hf_acquire(lock, HF_NOWAIT, NULL, NULL));
    assert_true(now_ms() - from_ms < 10 * TIMEOUT_MS);
    hf_free(lock);
    hf_close(client, 0);
}

/* ---- Renewals ---------------------------------------------------------------------------------------------------- */

static hf_lock *hold(hf_client *client, const char *name)
{
    hf_lock *lock = must_mutex(client, name, NULL);

    must_acquire(lock, 20000);
    return lock;
}

static void await_renewal(hf_lock *lock)
{
    int64_t before_ms, left_ms = hf_left(lock);

    do {
        before_ms = left_ms;
        sleep_ms(50);
        left_ms = hf_left(lock);
        assert_true(left_ms > 0);
    } while (left_ms <= before_ms);
}

/* A busy server may answer the release too late. The client then repeats it, and closes only when it has arrived. */
static void release_and_close(hf_client *client, hf_lock *lock)
{
    hf_error err;

    proxy_clear(relay);
    int status = hf_release(lock, &err);
    if (status != HF_EUNREACHABLE)
        assert_status_err(HF_OK, status, &err);
    hf_free(lock);
    must_close(client);
}

static void a_renewal_has_time_to_reconnect(void **state)
{
    hf_client *client = open_via_relay("");
    hf_lock   *lock = hold(client, "renewed/far");

    (void)state;
    move_away(relay, FAR_MS);
    proxy_drop(relay, PROXY_RST);
    await_renewal(lock);
    release_and_close(client, lock);
}

/* The link is too slow for a login. A sweep may follow the open, and its timeout would cost the only connection. */
static void a_renewal_on_a_slow_link_counts(void **state)
{
    hf_client *client = open_via_relay("");
    hf_lock   *lock = hold(client, "renewed/link");

    (void)state;
    await_renewal(lock); /* by now, that sweep has ended */
    proxy_add(relay, &(proxy_rule){.way = PROXY_UP, .what = PROXY_DELAY, .delay_ms = TIMEOUT_MS + 500});
    await_renewal(lock);
    release_and_close(client, lock);
}

static void a_renewal_with_a_slow_write_counts(void **state)
{
    hf_client *client = open_via_relay("");
    hf_lock   *lock = hold(client, "renewed/write");

    (void)state;
    db_do(server.postgres ? "CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS"
                            " $$BEGIN PERFORM pg_sleep(2.5); RETURN NEW; END$$;"
                            "CREATE TRIGGER slow AFTER UPDATE ON holdfast_claim FOR EACH ROW EXECUTE FUNCTION slow()"
                          : "CREATE TRIGGER slow AFTER UPDATE ON holdfast_claim FOR EACH ROW SET @slept=SLEEP(2.5)");
    await_renewal(lock);
    db_do(server.postgres ? "DROP TRIGGER slow ON holdfast_claim" : "DROP TRIGGER slow");
    release_and_close(client, lock);
}

/* The renewal never arrives on the only connection of the pool. */
static void a_renewal_leaves_a_dead_connection(void **state)
{
    hf_client *client = open_via_relay("&connections=1");
    hf_lock   *lock = hold(client, "renewed/dead");

    (void)state;
    proxy_add(relay, &(proxy_rule){.way = PROXY_UP, .what = PROXY_SWALLOW, .times = 1});
    await_renewal(lock);
    release_and_close(client, lock);
    assert_true(proxy_get_stats(relay).accepted >= 2);
}

static void throttle(void *narrow, int way, const char *bytes, size_t len)
{
    (void)bytes;
    if (way == PROXY_UP && *(atomic_bool *)narrow)
        sleep_us((int64_t)len * 40);
}

/* A chunk of 500 claims would take about the whole server timeout. */
static void a_narrow_link_gets_smaller_renewals(void **state)
{
    enum { LOCKS = 1000 };
    static hf_lock    *locks[LOCKS];
    static atomic_bool narrow;
    hf_snapshot        before = {.size = sizeof before}, now = before;

    (void)state;
    proxy_tap(relay, throttle, &narrow);
    hf_client *client = open_via_relay("");
    for (int i = 0; i < LOCKS; i++) {
        char name[32];
        snprintf(name, sizeof name, "renewed/narrow/%d", i);
        locks[i] = hold(client, name);
    }
    assert_int_equal(hf_stats(client, &before), HF_OK);
    narrow = true;
    do {
        sleep_ms(100);
        assert_int_equal(hf_stats(client, &now), HF_OK);
        assert_int_equal(now.lost, 0);
    } while (now.renewed < before.renewed + INT64_C(3) * LOCKS);
    narrow = false;
    assert_in_range((now.renewed - before.renewed) / (now.renewals - before.renewals), 1, 350);
    must_close(client);
    for (int i = 0; i < LOCKS; i++)
        hf_free(locks[i]);
}

/* The renewal could wait for 20 s. */
static void closing_does_not_wait_for_a_renewal(void **state)
{
    char       url[128];
    hf_client *client;

    (void)state;
    snprintf(url, sizeof url,
             server.postgres ? "postgresql://app@127.0.0.1:%d/postgres" : "mysql://app@127.0.0.1:%d/locks",
             proxy_port(relay));
    assert_status(HF_OK, hf_open(&client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = TIMEOUT_MS), NULL));
    hf_lock *lock = hold(client, "renewed/closed");
    int      rule = proxy_add(relay, &(proxy_rule){.way = PROXY_UP, .what = PROXY_SWALLOW});
    assert_true(proxy_await(relay, rule, 1, 30000));
    int64_t from_ms = now_ms();
    hf_close(client, 0);
    assert_true(now_ms() - from_ms < 12000);
    hf_free(lock);
}

#define CASE(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

static int run_cases(void)
{
    const struct CMUnitTest tests[] = {
        CASE(an_empty_database_is_opened_used_and_checked),
        CASE(each_host_has_the_whole_timeout),
        CASE(a_waiter_gets_a_new_connection),
        CASE(a_silent_server_is_reported),
        CASE(a_renewal_has_time_to_reconnect),
        CASE(a_renewal_on_a_slow_link_counts),
        CASE(a_renewal_with_a_slow_write_counts),
        CASE(a_renewal_leaves_a_dead_connection),
        CASE(a_narrow_link_gets_smaller_renewals),
        CASE(closing_does_not_wait_for_a_renewal),
    };

    return cmocka_run_group_tests_name("a slow server", tests, create_user, NULL);
}

int main(int argc, char **argv)
{
    if (argc > 1)
        db_tls_make(argv[1]);
    return db_main(argc, argv, run_cases);
}

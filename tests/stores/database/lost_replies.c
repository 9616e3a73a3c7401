/* SPDX-License-Identifier: MIT */
/*
 * Requests and replies that are late or lost. No claim may be orphaned, no waiter may miss its wake, and no request
 * may outlast its deadline. One client connects through a proxy, the others directly.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "fixture.h"
#include "lib/proxy.h"

/* With this lease, a waiter that misses its wake retries only after 40 s. */
#define LONG_LEASE_MS 120000
#define WAKE_LIMIT_US 15000000

static proxy *relay;

static int start_proxy(void **state)
{
    char to[32];

    (void)state;
    snprintf(to, sizeof to, "127.0.0.1:%d", server.port);
    relay = proxy_start(to);
    return 0;
}

static int stop_proxy(void **state)
{
    (void)state;
    proxy_end(relay);
    return 0;
}

static const char *direct_url(void)
{
    return db_url("app", server.postgres ? "postgres" : "locks", "");
}

static hf_client *open_via_proxy(int64_t server_timeout_ms, int64_t watchdog_ms)
{
    hf_client_options options = HF_CLIENT_OPTIONS_INIT;
    char              url[128];
    hf_client        *client;
    hf_error          err;

    snprintf(url, sizeof url,
             server.postgres ? "postgresql://app@127.0.0.1:%d/postgres?sslmode=disable"
                             : "mysql://app@127.0.0.1:%d/locks",
             proxy_port(relay));
    options.server_timeout_ms = server_timeout_ms;
    options.watchdog_ms = watchdog_ms;
    assert_status_err(HF_OK, hf_open(&client, url, &options, &err), &err);
    return client;
}

/* Text that only an attempt contains. */
static const char *attempt_text(void)
{
    return server.postgres ? "_join" : "INSERT INTO holdfast_claim";
}

/* The connection breaks while an attempt is in flight, and the client resends it on another. The first copy arrives
 * after the release, and must not create a claim without an owner. */
static void a_late_copy_of_an_attempt_creates_no_claim(void **state)
{
    hf_client *client = open_via_proxy(DB_TIMEOUT_MS, LONG_LEASE_MS), *other = db_open(direct_url());
    hf_lock   *lock = must_mutex(client, "late", NULL), *warm = must_mutex(client, "early", NULL);
    acquirer   a;
    int        held;

    (void)state;
    must_acquire(warm, 5000); /* prepares the session's statements */
    must_release(warm);
    hf_free(warm);
    for (int i = 0; i < 2; i++) { /* the slow path, then the fast path */
        held =
            proxy_add(relay, &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD, .match = attempt_text(), .times = 1});
        acquirer_start(&a, lock, 20000, 0);
        assert_true(proxy_await(relay, held, 1, 20000));
        proxy_drop_clients(relay, PROXY_RST);
        acquirer_join(&a);
        assert_status_err(HF_OK, a.status, &a.err);
        assert_status(HF_OK, a.released);
        must_hold(other, "late", 0, 0);
        proxy_release(relay);
        sleep_ms(300);
        must_hold(other, "late", 0, 0);
        proxy_clear(relay);
        must_acquire(lock, 20000);
        must_release(lock);
    }
    hf_free(lock);
    must_close(client);
    must_close(other);
}

/* The release succeeds but its reply is lost, so the retry finds no row. */
static void a_release_with_a_lost_reply_wakes_the_waiter(void **state)
{
    hf_client *client = open_via_proxy(DB_TIMEOUT_MS, LONG_LEASE_MS),
              *other = db_open_with_watchdog(direct_url(), LONG_LEASE_MS);
    hf_lock *lock = must_mutex(client, "woken", NULL),
            *waiting = must_mutex(other, "woken", HF_OPTIONS(.lease_ms = LONG_LEASE_MS));
    acquirer w;
    int64_t  released_us;

    (void)state;
    must_acquire(lock, 20000);
    acquirer_start(&w, waiting, 30000, 0);
    must_reach(other, "woken", 1, 1);
    db_await_listening();
    sleep_ms(300); /* lets the listener's initial wake pass, which would hide a missing one */
    proxy_add(relay, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_CUT, .times = 1, .end = PROXY_RST});
    released_us = now_us();
    must_release(lock);
    acquirer_join(&w);
    assert_status_err(HF_OK, w.status, &w.err);
    assert_true(w.entered_us - released_us < WAKE_LIMIT_US);
    proxy_clear(relay);
    hf_free(lock);
    hf_free(waiting);
    must_close(client);
    must_close(other);
}

/* Cuts the connection instead of the next reply. The call then resends its request. */
static void lose_next_reply(hf_client *client)
{
    must_list(client, "resent"); /* reads the rest of an earlier reply */
    proxy_add(relay, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_CUT, .times = 1, .end = PROXY_RST});
}

static void acquire_resent(hf_client *client, hf_lock *lock)
{
    lose_next_reply(client);
    must_acquire(lock, 20000);
}

/* After a resent attempt, each release also leaves a tombstone. */
static void a_resent_release_reports_no_loss(void **state)
{
    hf_client *client = open_via_proxy(DB_TIMEOUT_MS, LONG_LEASE_MS);
    hf_lock   *mutex = must_mutex(client, "resent/mutex", NULL), *once, *attached;
    char       token[HF_TOKEN_SIZE];

    (void)state;
    acquire_resent(client, mutex);
    lose_next_reply(client);
    must_release(mutex);

    acquire_resent(client, mutex);
    assert_status(HF_OK, hf_detach(mutex, LONG_LEASE_MS, token, NULL));
    assert_status(HF_OK, hf_attach(&attached, client, token, NULL, NULL));
    lose_next_reply(client);
    must_release(attached);
    must_hold(client, "resent/mutex", 0, 0);

    assert_status(HF_OK, hf_once(&once, client, "resent/once", FOR_A_DAY(), NULL, NULL));
    acquire_resent(client, once);
    lose_next_reply(client);
    assert_status(HF_OK, hf_complete(once, NULL, 0, NULL));

    proxy_clear(relay);
    hf_free(once);
    hf_free(attached);
    hf_free(mutex);
    must_close(client);
}

/* The downgrade's read finds the claim broken. The delete that follows it is sent twice. */
static void a_resent_downgrade_hides_no_loss(void **state)
{
    hf_client *client = open_via_proxy(DB_TIMEOUT_MS, LONG_LEASE_MS), *other = db_open(direct_url());
    hf_lock   *writer = must_writer(client, "resent/rw", NULL), *reader = must_reader(client, "resent/rw", NULL);

    (void)state;
    must_acquire(writer, 20000);
    must_acquire(reader, 20000);
    assert_status(HF_OK, hf_break(other, "resent/rw", NULL, NULL, NULL));
    int rule = proxy_add(relay, &(proxy_rule){.way = PROXY_UP,
                                              .what = PROXY_CUT,
                                              .match = server.postgres ? "hf_sole_leave" : "DELETE FROM holdfast_claim",
                                              .times = 1});
    assert_status(HF_LOST, hf_release(writer, NULL));
    assert_int_equal(proxy_hits(relay, rule), 1);
    proxy_clear(relay);
    hf_free(writer);
    hf_free(reader);
    must_close(client);
    must_close(other);
}

/* An attempt's reply is lost. When the client undoes that claim, it must wake its own waiter behind it. */
static void undoing_an_unconfirmed_claim_wakes_its_successor(void **state)
{
    hf_client *client = open_via_proxy(3000, LONG_LEASE_MS), *other = db_open(direct_url());
    hf_lock   *first = must_mutex(client, "unconfirmed", HF_OPTIONS(.owner = HF_OWNER_HANDLE));
    hf_lock   *second = must_mutex(client, "unconfirmed", HF_OPTIONS(.owner = HF_OWNER_HANDLE));
    acquirer   a, b;
    int        rule;

    (void)state;
    must_acquire(first, 5000);
    must_release(first);
    must_hold(client, "unconfirmed", 0, 0); /* reads the rest of the release's reply, so that it is not swallowed */
    rule = proxy_add(relay, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_SWALLOW});
    acquirer_start(&a, first, HF_NOWAIT, 0);
    assert_true(proxy_await(relay, rule, 1, 20000));
    must_reach(other, "unconfirmed", 1, 0);
    sleep_ms(200); /* a reply may arrive in pieces */
    proxy_clear(relay);
    acquirer_start(&b, second, 30000, 0);
    acquirer_join(&a);
    acquirer_join(&b);
    assert_status_err(HF_OK, b.status, &b.err);
    assert_true(a.status != HF_OK);
    assert_true(b.entered_us - a.entered_us < WAKE_LIMIT_US);
    hf_free(first);
    hf_free(second);
    must_close(client);
    must_close(other);
}

/* All readers enter when the writer leaves, even if they are more than one list of wakes holds. */
static void many_readers_are_woken_together(void **state)
{
    enum { CROWD = 60 };
    static acquirer readers[CROWD];
    hf_client      *client = db_open_with_watchdog(direct_url(), LONG_LEASE_MS);
    hf_lock        *writer = must_writer(client, "crowd", HF_OPTIONS(.lease_ms = LONG_LEASE_MS)), *handles[CROWD];
    int64_t         released_us, last_us = 0;

    (void)state;
    must_acquire(writer, 5000);
    for (int i = 0; i < CROWD; i++) {
        handles[i] = must_reader(client, "crowd", HF_OPTIONS(.lease_ms = LONG_LEASE_MS));
        acquirer_start(&readers[i], handles[i], 30000, -1);
    }
    must_reach(client, "crowd", 1, CROWD);
    sleep_ms(1500); /* lets the listener's initial wake pass, which would hide a missing one */
    released_us = now_us();
    must_release(writer);
    for (int i = 0; i < CROWD; i++) {
        acquirer_join(&readers[i]);
        assert_status_err(HF_OK, readers[i].status, &readers[i].err);
        last_us = readers[i].entered_us > last_us ? readers[i].entered_us : last_us;
        hf_free(handles[i]);
    }
    assert_true(last_us - released_us < WAKE_LIMIT_US);
    hf_free(writer);
    must_close(client);
}

static void record_time(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    (void)lock;
    (void)status;
    (void)grant;
    (void)err;
    *(int64_t *)arg = now_us();
}

/* A renewal fails at its deadline even while all workers wait for replies. */
static void a_renewal_behind_long_requests_ends_in_time(void **state)
{
    enum { BUSY = 3 };
    hf_client  *client;
    hf_lock    *held, *locks[BUSY];
    int64_t     done_us[BUSY] = {0};
    hf_snapshot stats = {.size = sizeof stats};
    char        name[16];

    (void)state;
    client = open_via_proxy(40000, 3000);
    held = must_mutex(client, "renewed", NULL);
    must_acquire(held, 5000);
    proxy_add(relay, &(proxy_rule){.way = PROXY_UP, .what = PROXY_SWALLOW});
    for (int i = 0; i < BUSY; i++) {
        snprintf(name, sizeof name, "long/%d", i);
        locks[i] = must_mutex(client, name, NULL);
        assert_status(HF_OK, hf_acquire_start(locks[i], HF_NOWAIT, record_time, &done_us[i]));
    }
    for (int64_t until_ms = now_ms() + 20000; stats.server_errors == 0 || hf_left(held) > 0; sleep_ms(10)) {
        assert_true(now_ms() < until_ms);
        assert_status(HF_OK, hf_stats(client, &stats));
    }
    proxy_clear(relay);
    proxy_drop(relay, PROXY_RST);
    assert_in_range(stats.renewals, 1, 2); /* on a slow machine, one succeeds before the proxy swallows */
    assert_int_equal(stats.server_errors, 1);
    assert_status(HF_LOST, hf_release(held, NULL));
    for (int i = 0; i < BUSY; i++)
        for (; done_us[i] == 0; sleep_ms(10))
            hf_dispatch(client);
    for (int i = 0; i < BUSY; i++)
        hf_free(locks[i]);
    hf_free(held);
    must_close(client);
}

/* Acquires with the first reply lost. That reply may have several pieces, which all wait behind the delayed one. */
static void acquire_at_the_second_try(hf_lock *lock)
{
    int rule = proxy_add(relay, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_DELAY, .delay_ms = 600000, .times = 1});

    must_acquire(lock, 20000);
    assert_int_equal(proxy_hits(relay, rule), 1);
    proxy_clear(relay);
}

/* A downgrade and min_hold_ms also work for a claim whose first attempt may still arrive. */
static void a_kept_claim_survives_a_lost_reply(void **state)
{
    hf_client *client = open_via_proxy(2500, 0), *other = db_open(direct_url());
    hf_lock   *writer = must_writer(client, "kept/rw", NULL), *reader = must_reader(client, "kept/rw", NULL);
    hf_lock   *mutex = must_mutex(client, "kept/mutex", HF_OPTIONS(.min_hold_ms = 25000));
    hf_lock   *writer2 = must_writer(other, "kept/rw", NULL), *mutex2 = must_mutex(other, "kept/mutex", NULL);

    (void)state;
    acquire_at_the_second_try(writer);
    must_acquire(reader, 5000);
    must_release(writer);
    must_hold(other, "kept/rw", 1, 0);
    assert_status(HF_BUSY, hf_acquire(writer2, HF_NOWAIT, NULL, NULL));
    must_release(reader);
    must_hold(other, "kept/rw", 0, 0);
    acquire_at_the_second_try(mutex);
    must_release(mutex);
    assert_status(HF_BUSY, hf_acquire(mutex2, HF_NOWAIT, NULL, NULL));
    hf_lock *const all[] = {writer, reader, mutex, writer2, mutex2};
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
        hf_free(all[i]);
    must_close(client);
    must_close(other);
}

static bool count_entry(const hf_entry *entry, void *arg)
{
    (void)entry;
    ++*(int *)arg;
    return true;
}

/* A reply that stops between rows fails the request in time, and reports no partial list. */
static void a_truncated_reply_fails_the_request(void **state)
{
    enum { HELD = 60 };
    hf_client *client = open_via_proxy(2500, 60000), *other = db_open(direct_url());
    hf_lock   *locks[HELD];
    char       name[HF_NAME_MAX + 1];
    int        count = 0, rule;

    (void)state;
    memset(name, 'x', sizeof name);
    for (int i = 0; i < HELD; i++) {
        snprintf(name + HF_NAME_MAX - 8, 9, "%08d", i);
        locks[i] = must_mutex(other, name, NULL);
        must_acquire(locks[i], 5000);
    }
    assert_status(HF_OK, hf_list(client, NULL, count_entry, &count, NULL)); /* sets up the session */
    count = 0;
    rule = proxy_add(relay, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_SWALLOW, .skip = 1});
    assert_status(HF_EUNREACHABLE, hf_list(client, NULL, count_entry, &count, NULL));
    assert_true(proxy_hits(relay, rule) > 0);
    assert_int_equal(count, 0);
    proxy_clear(relay);
    assert_status(HF_OK, hf_list(client, NULL, count_entry, &count, NULL));
    assert_true(count >= HELD);
    for (int i = 0; i < HELD; i++)
        hf_free(locks[i]);
    must_close(client);
    must_close(other);
}

/* Repeats the call, and closes the connection at ever later points of its first reply. */
static void cut_everywhere(void (*call)(hf_client *client), hf_client *client)
{
    int64_t before, bytes;

    call(client); /* sets up the session */
    before = proxy_get_stats(relay).bytes[PROXY_DOWN];
    call(client);
    bytes = proxy_get_stats(relay).bytes[PROXY_DOWN] - before;
    for (int64_t missing = bytes; missing > 0; missing = missing * 2 / 3) {
        proxy_add(relay, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_CUT, .bytes = bytes - missing, .times = 1});
        call(client);
        proxy_clear(relay);
        call(client);
    }
}

static void must_be_done(hf_client *client)
{
    hf_lock *lock;
    hf_error err;

    assert_status(HF_OK, hf_once(&lock, client, "cut/done", FOR_A_DAY(), NULL, NULL));
    assert_status_err(HF_DONE, hf_acquire(lock, 20000, NULL, &err), &err);
    hf_free(lock);
}

static void must_list_the_holder(hf_client *client)
{
    assert_in_range(must_list(client, "cut/held")->of[0].left_ms, 1, LONG_LEASE_MS);
}

/* MariaDB's client library reports a connection that ends among the columns of a later result as "no more results". */
static void a_reply_that_is_cut_off_is_not_taken_for_whole(void **state)
{
    hf_client *client = open_via_proxy(DB_TIMEOUT_MS, LONG_LEASE_MS), *other = db_open(direct_url());
    hf_lock   *held = must_mutex(other, "cut/held", HF_OPTIONS(.lease_ms = LONG_LEASE_MS)), *done;

    (void)state;
    assert_status(HF_OK, hf_once(&done, other, "cut/done", FOR_A_DAY(), NULL, NULL));
    must_acquire(done, 20000);
    assert_status(HF_OK, hf_complete(done, NULL, 0, NULL));
    must_acquire(held, 20000);
    cut_everywhere(must_be_done, client);
    cut_everywhere(must_list_the_holder, client);
    hf_free(done);
    hf_free(held);
    must_close(client);
    must_close(other);
}

/* Clusters roll transactions back with error codes of their own. The client retries those too. */
static void a_transaction_that_was_rolled_back_is_tried_again(void **state)
{
    hf_client *client = db_open(direct_url());
    hf_lock   *lock = must_mutex(client, "again", NULL);

    (void)state;
    db_do(server.postgres
              ? "CREATE SEQUENCE once; CREATE FUNCTION roll_back() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN"
                " IF nextval('once')=1 THEN RAISE EXCEPTION 'the cluster says no' USING ERRCODE='40003'; END IF;"
                " RETURN NEW; END$$; CREATE TRIGGER roll_back BEFORE INSERT ON holdfast_claim FOR EACH ROW"
                " EXECUTE FUNCTION roll_back()"
              : "DELIMITER //\nCREATE TRIGGER locks.roll_back BEFORE INSERT ON locks.holdfast_claim FOR EACH ROW"
                " IF @once IS NULL THEN SET @once=1; SIGNAL SQLSTATE '40000'"
                " SET MYSQL_ERRNO=3101, MESSAGE_TEXT='the cluster says no'; END IF//\n");
    must_acquire(lock, 20000);
    must_release(lock);
    db_do(server.postgres ? "DROP TRIGGER roll_back ON holdfast_claim" : "DROP TRIGGER locks.roll_back");
    hf_free(lock);
    must_close(client);
}

static int run_cases(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_late_copy_of_an_attempt_creates_no_claim),
        cmocka_unit_test(a_release_with_a_lost_reply_wakes_the_waiter),
        cmocka_unit_test(a_resent_release_reports_no_loss),
        cmocka_unit_test(a_resent_downgrade_hides_no_loss),
        cmocka_unit_test(undoing_an_unconfirmed_claim_wakes_its_successor),
        cmocka_unit_test(many_readers_are_woken_together),
        cmocka_unit_test(a_renewal_behind_long_requests_ends_in_time),
        cmocka_unit_test(a_kept_claim_survives_a_lost_reply),
        cmocka_unit_test(a_truncated_reply_fails_the_request),
        cmocka_unit_test(a_reply_that_is_cut_off_is_not_taken_for_whole),
        cmocka_unit_test(a_transaction_that_was_rolled_back_is_tried_again),
    };

    return cmocka_run_group_tests_name("lost replies", tests, start_proxy, stop_proxy);
}

int main(int argc, char **argv)
{
    return db_main(argc, argv, run_cases);
}

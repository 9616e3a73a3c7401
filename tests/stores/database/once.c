/* SPDX-License-Identifier: MIT */
/*
 * Marks and detached grants on a server: round trips, lost replies, waiters behind a token, and the first release's
 * tables with and without privileges.
 *
 * Usage: test_database_once mysql|postgresql
 */
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "fixture.h"
#include "lib/proxy.h"
#include "stores/sql/once_helpers.h"

#define LONG_LEASE_MS 600000 /* a waiter that misses its wake retries only after the test has failed */

static proxy     *relay;
static atomic_int trips;
static atomic_int last_way;

/* A round trip begins when the client sends after the server has. */
static void count_trip(void *arg, int way, const char *bytes, size_t len)
{
    (void)arg;
    (void)bytes;
    (void)len;
    if (atomic_exchange(&last_way, way) != PROXY_UP && way == PROXY_UP)
        trips++;
}

static hf_client *open_via_proxy(void)
{
    char url[128];

    snprintf(url, sizeof url,
             server.postgres ? "postgresql://app@127.0.0.1:%d/postgres?sslmode=disable"
                             : "mysql://app@127.0.0.1:%d/locks",
             proxy_port(relay));
    return db_open(url);
}

/* ---- Round trips ------------------------------------------------------------------------------------------------- */

static int trips_of_once(hf_client *client, const char *name, const hf_once_options *options, int expected)
{
    int      before = trips;
    hf_lock *lock;

    assert_status(HF_OK, hf_once(&lock, client, name, options != NULL ? options : FOR_A_DAY(), NULL, NULL));
    assert_status(expected, hf_acquire(lock, 20000, NULL, NULL));
    if (expected == HF_OK)
        assert_status(HF_OK, hf_complete(lock, "result", 6, NULL));
    hf_free(lock);
    return trips - before;
}

/* The delay lets a whole batch pass before its first reply. A sweep or a stall adds trips, so the test takes new
 * names until one is undisturbed. */
static void expect_trips(const char *prefix, const hf_once_options *options, int expected)
{
    hf_client *client = open_via_proxy();
    int        when_free = 0, when_done = 0;
    char       name[64];

    proxy_add(relay, &(proxy_rule){.way = PROXY_UP, .what = PROXY_DELAY, .delay_ms = 50});
    for (int i = 0; i < 20 && (i < 2 || when_free != expected || when_done != 1); i++) {
        snprintf(name, sizeof name, "%s/%d", prefix, i);
        when_free = trips_of_once(client, name, options, HF_OK);
        when_done = trips_of_once(client, name, options, HF_DONE);
    }
    proxy_clear(relay);
    must_close(client);
    print_message("round trips, %s: %d on a free key, %d on a done key\n", prefix, when_free, when_done);
    assert_int_equal(when_free, expected);
    assert_int_equal(when_done, 1);
}

static void a_free_key_takes_two_trips_and_a_done_key_one(void **state)
{
    (void)state;
    expect_trips("plain", NULL, 2);
    expect_trips("request", FOR_A_DAY(.request = "order"), 2);
    expect_trips("counted", FOR_A_DAY(.tries = 3, .request = "order"), 3); /* contract 22 adds one */
}

static void a_done_key_writes_nothing(void **state)
{
    hf_client *client = db_open(server.url);

    (void)state;
    complete_name(client, "read", NULL);
    db_do("UPDATE holdfast_lock SET tail=9000000000000000 WHERE name='read'");
    expect_done(client, "read", NULL);
    assert_string_equal(db_query("SELECT tail FROM holdfast_lock WHERE name='read'"), "9000000000000000");
    db_do("DELETE FROM holdfast_lock WHERE name='read'");
    expect_done(client, "read", NULL);
    assert_string_equal(db_query("SELECT COUNT(*) FROM holdfast_lock WHERE name='read'"), "0");
    must_close(client);
}

/* A caller that took the lock, however briefly, would make the key look busy to the others. */
static void a_given_up_key_writes_nothing(void **state)
{
    hf_client *client = db_open(server.url);
    hf_lock   *lock;

    (void)state;
    assert_status(HF_OK, hf_once(&lock, client, "spent", FOR_A_DAY(.tries = 1), NULL, NULL));
    must_acquire(lock, 20000);
    must_release(lock);
    db_do("UPDATE holdfast_lock SET tail=9000000000000000 WHERE name='spent'");
    assert_status(HF_GAVE_UP, hf_acquire(lock, HF_NOWAIT, NULL, NULL));
    assert_string_equal(db_query("SELECT tail FROM holdfast_lock WHERE name='spent'"), "9000000000000000");
    hf_free(lock);
    must_close(client);
}

static void a_list_of_marks_spans_pages(void **state)
{
    hf_client *client = db_open(server.url);
    char       sql[600];

    (void)state;
    complete_name(client, "page", NULL);
    int before = count_marks(client);
    snprintf(sql, sizeof sql,
             "INSERT INTO holdfast_mark WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i+1 FROM n WHERE i<100)"
             " SELECT CONCAT('page/',a.i,'/',b.i)%s,id,digest,done,tries,fence,expires_us,written_us,host,program,"
             "note,pid,'' FROM holdfast_mark,n a,n b WHERE name='page'",
             server.postgres ? "::bytea" : "");
    db_do(sql);
    assert_int_equal(count_marks(client), before + 10000);
    must_close(client);
}

static void lose_next_reply(void)
{
    proxy_add(relay, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_CUT, .times = 1});
}

static void lost_replies_count_one_try_and_complete(void **state)
{
    hf_client *client = open_via_proxy();
    hf_lock   *lock;
    hf_error   err;

    (void)state;
    complete_name(client, "warm", NULL);
    expect_done(client, "warm", NULL);
    assert_status(HF_OK, hf_once(&lock, client, "lost", FOR_A_DAY(.tries = 1), NULL, NULL));
    lose_next_reply();
    must_acquire(lock, 20000);
    lose_next_reply();
    assert_status_err(HF_OK, hf_complete(lock, NULL, 0, &err), &err);
    assert_string_equal(db_query("SELECT tries FROM holdfast_mark WHERE name='lost' AND done=1"), "1");
    must_hold(client, "lost", 0, 0);
    hf_free(lock);
    must_close(client);
}

static void *complete_with_largest_result(void *lock)
{
    static const char result[HF_RESULT_MAX];

    return hf_complete(lock, result, sizeof result, NULL) == HF_OK ? thread_error("a broken grant was completed")
                                                                   : NULL;
}

/* Only the first piece of the request arrives, as if the client was stopped while it sent its result. */
static void half_a_completion_blocks_no_other_client(void **state)
{
    hf_client *client = open_via_proxy(), *other = db_open(server.url);
    hf_lock   *lock;
    hf_error   err;
    pthread_t  thread;
    void      *failure;

    (void)state;
    assert_status(HF_OK, hf_once(&lock, client, "half", FOR_A_DAY(), NULL, NULL));
    must_acquire(lock, 20000);
    int rule = proxy_add(relay, &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD, .skip = 1});
    assert_int_equal(pthread_create(&thread, NULL, complete_with_largest_result, lock), 0);
    assert_true(proxy_await(relay, rule, 1, 20000));
    assert_string_equal(db_query("SELECT COUNT(*) FROM holdfast_claim WHERE name='half'"), "1");
    assert_status_err(HF_OK, hf_break(other, "half", NULL, NULL, &err), &err);
    complete_name(other, "half", NULL);
    proxy_clear(relay);
    proxy_release(relay);
    pthread_join(thread, &failure);
    assert_null(failure);
    expect_done(other, "half", NULL);
    hf_free(lock);
    must_close(client);
    must_close(other);
}

static void a_completion_in_a_new_session_wakes_the_waiter(void **state)
{
    hf_client *client = open_via_proxy(), *other = db_open(server.url);
    hf_lock   *lock, *waiter;
    acquirer   w;

    (void)state;
    assert_status(HF_OK, hf_once(&lock, client, "session", FOR_A_DAY(), HF_OPTIONS(.lease_ms = LONG_LEASE_MS), NULL));
    assert_status(HF_OK, hf_once(&waiter, other, "session", FOR_A_DAY(), HF_OPTIONS(.lease_ms = LONG_LEASE_MS), NULL));
    must_acquire(lock, 20000);
    acquirer_start(&w, waiter, 40000, 0);
    must_reach(other, "session", 1, 1);
    proxy_drop(relay, PROXY_RST);
    if (server.postgres)
        db_await_listening();
    assert_status(HF_OK, hf_complete(lock, NULL, 0, NULL));
    int64_t completed_us = now_us();
    acquirer_join(&w);
    assert_status_err(HF_DONE, w.status, &w.err);
    assert_true(w.entered_us - completed_us < 10000000);
    hf_free(lock);
    hf_free(waiter);
    must_close(client);
    must_close(other);
}

/* ---- Waiters behind a token -------------------------------------------------------------------------------------- */

/* The waiter queues before the detach, and the first client stays open. A third client releases. */
static void expect_wake_behind_token(hf_client *first, hf_client *waiting)
{
    hf_client *third = db_open(server.url);
    hf_lock   *holder = must_mutex(first, "token", HF_OPTIONS(.lease_ms = LONG_LEASE_MS));
    hf_lock   *waiter = must_mutex(waiting, "token", HF_OPTIONS(.lease_ms = LONG_LEASE_MS));
    char       token[HF_TOKEN_SIZE];
    acquirer   w;

    must_acquire(holder, HF_NOWAIT);
    acquirer_start(&w, waiter, 30000, 0);
    must_reach(third, "token", 1, 1);
    assert_status(HF_OK, hf_detach(holder, 0, token, NULL));
    int     before = trips;
    int64_t detached_ms = now_ms();
    sleep_ms(1000);
    int sent = trips - before;
    assert_in_range(sent, 0, 60 + (now_ms() - detached_ms) / 100); /* a waiter that spins sends a thousand */
    must_hold(third, "token", 1, 1);
    release_token(third, token);
    int64_t released_us = now_us();
    acquirer_join(&w);
    assert_status_err(HF_OK, w.status, &w.err);
    assert_true(w.entered_us - released_us < 10000000);
    hf_free(holder);
    hf_free(waiter);
    must_close(third);
}

static void a_release_by_token_admits_the_waiter(void **state)
{
    hf_client *first = db_open(server.url), *second = open_via_proxy();

    (void)state;
    expect_wake_behind_token(first, second);
    expect_wake_behind_token(second, second);
    must_close(first);
    must_close(second);
}

/* ---- The first release's tables ---------------------------------------------------------------------------------- */

/* Runs SQL in the schema or database `released`. */
static void in_released(const char *sql)
{
    char text[10000];

    snprintf(text, sizeof text, "%sreleased;\n%s", server.postgres ? "SET search_path=" : "USE ", sql);
    db_do(text);
}

static int create_released(void **state)
{
    (void)state;
    db_do(server.postgres ? "CREATE SCHEMA released; CREATE SCHEMA own" : "CREATE DATABASE released");
    in_released(released_schema(server.postgres ? "postgresql" : "mysql"));
    return 0;
}

static int drop_released(void **state)
{
    (void)state;
    db_do(server.postgres ? "SET client_min_messages=error; DROP SCHEMA released, own CASCADE"
                          : "DROP DATABASE released");
    return 0;
}

/* On PostgreSQL, the search path begins with a schema that has no tables. */
static hf_client *open_released(const char *user, const char *create)
{
    char more[80];

    snprintf(more, sizeof more, "?create=%s%s", create, server.postgres ? "&options=-csearch_path%3Down,released" : "");
    return db_open(db_url(user, server.postgres ? "postgres" : "released", more));
}

static void expect_all_but_once(hf_client *client)
{
    char     token[HF_TOKEN_SIZE];
    hf_lock *lock;
    hf_error err;
    int64_t  removed;

    assert_status(HF_OK, hf_once(&lock, client, "job", FOR_A_DAY(), NULL, NULL));
    assert_status_err(HF_EREFUSED, hf_acquire(lock, 20000, NULL, &err), &err);
    assert_non_null(strstr(err.text, "holdfast schema"));
    assert_non_null(strstr(err.text, "holdfast_mark"));
    hf_free(lock);
    detach_name(client, "job", 0, token);
    must_hold(client, NULL, 1, 0);
    assert_int_equal(count_marks(client), 0);
    assert_non_null(strstr(db_doctor(client, "marks"), "holdfast schema"));
    assert_status_err(HF_OK, hf_break(client, "job", NULL, &removed, &err), &err);
    assert_int_equal(removed, 1);
}

static void the_first_once_adds_its_table(void **state)
{
    hf_client *client = open_released("app", "yes"), *other = open_released("app", "no");
    hf_lock   *held = must_mutex(other, "held", NULL);

    (void)state;
    expect_all_but_once(other);
    must_acquire(held, HF_NOWAIT);
    complete_name(client, "job", NULL);
    expect_done(other, "job", NULL);
    must_release(held);
    assert_string_equal(db_query("SELECT COUNT(*) FROM released.holdfast_mark"), "1");
    assert_string_equal(db_query("SELECT version FROM released.holdfast_meta"), "1");
    hf_free(held);
    must_close(client);
    must_close(other);
}

static void a_user_with_the_released_grants_lacks_only_once(void **state)
{
    hf_client *client;

    (void)state;
    db_do(server.postgres ? "CREATE USER modest; GRANT USAGE ON SCHEMA released TO modest" : "CREATE USER modest");
    in_released("GRANT SELECT, INSERT, UPDATE, DELETE ON holdfast_claim TO modest;"
                "GRANT SELECT, INSERT, UPDATE, DELETE ON holdfast_lock TO modest;"
                "GRANT SELECT, UPDATE ON holdfast_meta TO modest");
    client = open_released("modest", "yes");
    expect_all_but_once(client);
    in_released(hf_schema(server.postgres ? "postgresql" : "mysql"));
    expect_all_but_once(client);
    in_released("GRANT SELECT, INSERT, UPDATE, DELETE ON holdfast_mark TO modest");
    complete_name(client, "job", FOR_A_DAY(.tries = 1));
    expect_done(client, "job", NULL);
    must_close(client);
}

static void expect_refusal_without(hf_client *client, const char *right, const hf_once_options *options)
{
    char     sql[100];
    hf_lock *lock;
    hf_error err;

    snprintf(sql, sizeof sql, "REVOKE %s FROM limited", right);
    in_released(sql);
    assert_status(HF_OK, hf_once(&lock, client, "job", options != NULL ? options : FOR_A_DAY(), NULL, NULL));
    assert_status_err(HF_EREFUSED, hf_acquire(lock, 20000, NULL, &err), &err);
    assert_non_null(strstr(err.text, "permission denied"));
    assert_non_null(strstr(db_doctor(client, "marks"), "`once`"));
    must_hold(client, "job", 0, 0);
    hf_free(lock);
    snprintf(sql, sizeof sql, "GRANT %s TO limited", right);
    in_released(sql);
}

/* A forced claim joins as a plain mutex, which needs no right on marks. */
static void expect_forced_refusal_without(hf_client *client, const char *right)
{
    char     sql[100];
    hf_lock *lock;

    snprintf(sql, sizeof sql, "REVOKE %s FROM limited", right);
    in_released(sql);
    assert_status(HF_OK, hf_once(&lock, client, "forced", FOR_A_DAY(), NULL, NULL));
    assert_status(HF_OK, hf_force(lock, 20000, NULL, NULL));
    assert_status(HF_EREFUSED, hf_acquire(lock, 20000, NULL, NULL));
    must_hold(client, "forced", 0, 0);
    hf_free(lock);
    snprintf(sql, sizeof sql, "GRANT %s TO limited", right);
    in_released(sql);
}

static void a_missing_right_is_refused_before_the_work(void **state)
{
    static const char *const rights[] = {"SELECT ON holdfast_mark",  "INSERT ON holdfast_mark",
                                         "UPDATE ON holdfast_mark",  "DELETE ON holdfast_mark",
                                         "UPDATE ON holdfast_claim", "DELETE ON holdfast_claim"};
    hf_client               *client;

    (void)state;
    db_do(server.postgres ? "CREATE USER limited; GRANT USAGE ON SCHEMA released TO limited" : "CREATE USER limited");
    in_released(hf_schema(server.postgres ? "postgresql" : "mysql"));
    in_released("GRANT ALL ON holdfast_claim TO limited; GRANT ALL ON holdfast_lock TO limited;"
                "GRANT ALL ON holdfast_meta TO limited; GRANT ALL ON holdfast_mark TO limited");
    client = open_released("limited", "no");
    complete_name(client, "earlier", NULL);
    for (size_t i = 0; i < sizeof rights / sizeof rights[0]; i++) {
        expect_refusal_without(client, rights[i], NULL);
        expect_refusal_without(client, rights[i], FOR_A_DAY(.request = "order"));
    }
    expect_forced_refusal_without(client, "INSERT ON holdfast_mark");
    expect_forced_refusal_without(client, "UPDATE ON holdfast_mark");
    complete_name(client, "job", FOR_A_DAY(.tries = 1));
    in_released("REVOKE DELETE ON holdfast_mark FROM limited");
    assert_status(HF_EREFUSED, forget_mark(client, "job", NULL));
    assert_status(HF_OK, forget_mark(client, "unmarked", NULL));
    must_close(client);
}

static void a_check_does_not_approve_rights_that_it_could_not_try(void **)
{
    hf_client *client = open_via_proxy();

    complete_name(client, "checked", nullptr);
    proxy_add(relay, &(proxy_rule){.way = PROXY_UP, .what = PROXY_CUT, .match = "FROM holdfast_mark WHERE FALSE"});
    const char *finding = db_doctor(client, "marks");
    proxy_clear(relay);
    assert_non_null(strstr(finding, "could not be tried"));
    must_close(client);
}

static int run_cases(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_free_key_takes_two_trips_and_a_done_key_one),
        cmocka_unit_test(a_done_key_writes_nothing),
        cmocka_unit_test(a_given_up_key_writes_nothing),
        cmocka_unit_test(a_list_of_marks_spans_pages),
        cmocka_unit_test(lost_replies_count_one_try_and_complete),
        cmocka_unit_test(half_a_completion_blocks_no_other_client),
        cmocka_unit_test(a_completion_in_a_new_session_wakes_the_waiter),
        cmocka_unit_test(a_release_by_token_admits_the_waiter),
        cmocka_unit_test(a_check_does_not_approve_rights_that_it_could_not_try),
        cmocka_unit_test_setup_teardown(the_first_once_adds_its_table, create_released, drop_released),
        cmocka_unit_test_setup_teardown(a_user_with_the_released_grants_lacks_only_once, create_released,
                                        drop_released),
        cmocka_unit_test_setup_teardown(a_missing_right_is_refused_before_the_work, create_released, drop_released),
    };
    char address[32];
    int  failed;

    snprintf(address, sizeof address, "127.0.0.1:%d", server.port);
    relay = proxy_start(address);
    proxy_tap(relay, count_trip, NULL);
    failed = cmocka_run_group_tests_name("marks and tokens", tests, NULL, NULL);
    proxy_end(relay);
    return failed;
}

int main(int argc, char **argv)
{
    return db_main(argc, argv, run_cases);
}

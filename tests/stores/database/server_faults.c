/* SPDX-License-Identifier: MIT */
/*
 * Faults of a database server: cut connections, crashes and restarts, foreign row locks, transient errors and
 * missing privileges.
 *
 * Usage: test_database_faults mysql|postgresql [docs/stores/databases.md]
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include "fixture.h"

/* The handles of the current test. */
static hf_lock *handles[16];
static size_t   handle_count;

static hf_lock *tracked_mutex(hf_client *client, const char *name, const hf_options *options)
{
    assert_true(handle_count < sizeof handles / sizeof handles[0]);
    return handles[handle_count++] = must_mutex(client, name, options);
}

static int free_handles(void **state)
{
    (void)state;
    while (handle_count > 0)
        hf_free(handles[--handle_count]);
    return 0;
}

static int64_t query_number(const char *text)
{
    return atoll(db_query(text));
}

/* Locks are rows, so they survive the end of a session. */
static void cut_connections_lose_nothing(void **state)
{
    (void)state;
    hf_client *a = must_open_with(DB_OPTIONS(.watchdog_ms = 4500)), *b = db_open(server.url);
    hf_lock   *lock = tracked_mutex(a, "cut", NULL), *other = tracked_mutex(b, "cut", NULL);
    hf_grant   grant = must_acquire(lock, HF_NOWAIT);
    acquirer   w;

    acquirer_start(&w, other, 60000, 0);
    must_reach(a, "cut", 1, 1);
    for (int i = 0; i < 4; i++) {
        assert_true(dbserver_cut(&server));
        sleep_ms(1200); /* in total more than a lease */
        assert_true(hf_left(lock) > 0);
    }
    assert_true(hf_fence(lock) == grant.fence);
    must_release(lock);
    acquirer_join(&w);
    assert_status(HF_OK, w.status);
    assert_true(w.grant.fence > grant.fence);
    must_hold(a, "cut", 0, 0);
    must_close(a);
    must_close(b);
}

static void locks_survive_a_server_restart(void **state)
{
    (void)state;
    hf_client *a = must_open_with(DB_OPTIONS(.watchdog_ms = 60000)), *b = db_open(server.url);
    hf_lock   *lock = tracked_mutex(a, "restart", NULL), *other = tracked_mutex(b, "restart", NULL);
    hf_grant   grant = must_acquire(lock, HF_NOWAIT);
    acquirer   w;

    acquirer_start(&w, other, 60000, 0);
    must_reach(a, "restart", 1, 1);
    dbserver_kill(&server);
    assert_true(dbserver_restart(&server));
    assert_true(hf_left(lock) > 0);
    must_release(lock);
    acquirer_join(&w);
    assert_status(HF_OK, w.status);
    assert_true(w.grant.fence > grant.fence);
    must_hold(a, "restart", 0, 0);
    must_close(a);
    must_close(b);
}

/* The loss is reported at the deadline, and every call returns in time. */
static void a_dead_server_is_reported_in_time(void **state)
{
    (void)state;
    hf_client *a = must_open_with(HF_CLIENT_OPTIONS(.watchdog_ms = 3000, .server_timeout_ms = 2500));
    hf_lock   *lock = tracked_mutex(a, "dead", NULL), *more = tracked_mutex(a, "dead-2", NULL);
    int64_t    from_ms;

    must_acquire(lock, HF_NOWAIT);
    dbserver_kill(&server);
    from_ms = now_ms();
    assert_status(HF_EUNREACHABLE, hf_acquire(more, 300, NULL, NULL));
    assert_true(now_ms() - from_ms < 10000);
    while (hf_left(lock) > 0 && now_ms() - from_ms < 20000)
        sleep_ms(20);
    assert_true(now_ms() - from_ms < 10000);
    sleep_ms(20); /* hf_left() rounds down */
    assert_status(HF_LOST, hf_release(lock, NULL));
    assert_true(dbserver_restart(&server));
    must_acquire(lock, 20000);
    must_release(lock);
    must_reach(a, NULL, 0, 0);
    must_close(a);
}

/* A query for the id of the session that is in a sleep, or 0. */
static const char *sleeping_session(void)
{
    return server.postgres ? "SELECT coalesce(max(pid),0) FROM pg_stat_activity WHERE wait_event='PgSleep'"
                           : "SELECT COALESCE(MAX(id),0) FROM information_schema.processlist WHERE state='User sleep'";
}

/* Another transaction has locked the name's row. The client waits within its time limit, and takes the server's lock
 * wait timeout for neither a loss nor a grant. */
static void a_foreign_row_lock_is_waited_for(void **state)
{
    (void)state;
    hf_client *a = must_open_with(HF_CLIENT_OPTIONS(.server_timeout_ms = 2500));
    hf_lock   *lock = tracked_mutex(a, "foreign", NULL);
    char       end_sleep[64];
    acquirer   waiter;
    int64_t    from_ms;
    int        status;
    pid_t      pid;

    must_acquire(lock, HF_NOWAIT);
    must_release(lock);
    pid = dbserver_sql_start(&server, server.postgres
                                          ? "BEGIN; SELECT count(*) FROM (SELECT 1 FROM holdfast_lock FOR UPDATE) x;"
                                            " SELECT pg_sleep(60); COMMIT"
                                          : "START TRANSACTION; SELECT tail FROM holdfast_lock FOR UPDATE;"
                                            " DO SLEEP(60); COMMIT");
    assert_true(pid > 0);
    db_await(sleeping_session(), 1, INT_MAX);
    from_ms = now_ms();
    status = hf_acquire(lock, 500, NULL, NULL);
    assert_true(status == HF_EUNREACHABLE || status == HF_BUSY);
    assert_true(now_ms() - from_ms < 10000);
    snprintf(end_sleep, sizeof end_sleep, server.postgres ? "SELECT pg_cancel_backend(%d)" : "KILL QUERY %d",
             (int)query_number(sleeping_session()));
    acquirer_start(&waiter, lock, 30000, 0);
    sleep_ms(1200); /* longer than the server's lock wait timeout */
    db_do(end_sleep);
    acquirer_join(&waiter);
    assert_status_err(HF_OK, waiter.status, &waiter.err);
    assert_status(HF_OK, waiter.released);
    waitpid(pid, NULL, 0);
    must_reach(a, NULL, 0, 0);
    must_close(a);
}

static const char *const deadlock_trigger_mysql =
    "DELIMITER //\nCREATE TRIGGER deadlock BEFORE INSERT ON holdfast_claim FOR EACH ROW IF RAND()<0.6 THEN"
    " SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO=1213, MESSAGE_TEXT='made'; END IF//\n";
static const char *const deadlock_trigger_postgres =
    "CREATE FUNCTION deadlock() RETURNS trigger AS $$ BEGIN IF random()<0.6 THEN"
    " RAISE EXCEPTION 'made' USING ERRCODE='40001'; END IF; RETURN NEW; END $$ LANGUAGE plpgsql;"
    " CREATE TRIGGER deadlock BEFORE INSERT ON holdfast_claim FOR EACH ROW EXECUTE FUNCTION deadlock()";

/* The caller sees neither deadlocks nor serialization failures. */
static void deadlocks_are_retried(void **state)
{
    (void)state;
    hf_client *a = db_open(server.url);
    hf_lock   *lock = tracked_mutex(a, "deadlock", NULL);
    int64_t    last = 0;

    db_do(server.postgres ? deadlock_trigger_postgres : deadlock_trigger_mysql);
    for (int i = 0; i < 30; i++) {
        hf_grant grant = must_acquire(lock, 20000);
        assert_true(grant.fence > last);
        last = grant.fence;
        must_release(lock);
    }
    db_do(server.postgres ? "DROP TRIGGER deadlock ON holdfast_claim" : "DROP TRIGGER deadlock");
    must_hold(a, NULL, 0, 0);
    must_close(a);
}

static const char *page_path;

/* Runs the page's GRANT statements, which are for the user "locker". */
static void grant_documented_privileges(void)
{
    char  line[256];
    FILE *page = fopen(page_path, "r");

    assert_non_null(page);
    while (fgets(line, sizeof line, page))
        if (strncmp(line, "GRANT ", 6) == 0)
            db_do(line);
    fclose(page);
}

/* The privileges that the docs list are enough with create=no. */
static void the_documented_privileges_are_enough(void **state)
{
    (void)state;
    static char url[160];
    hf_client  *a;
    hf_lock    *lock;
    hf_error    err;
    int         wanted = HF_OK;

    must_close(db_open(server.url)); /* creates the tables */
    if (server.postgres) {
        db_do("CREATE ROLE locker LOGIN");
        snprintf(url, sizeof url, "postgresql://locker@127.0.0.1:%d/postgres?create=no", server.port);
    } else {
        db_do("CREATE USER locker");
        snprintf(url, sizeof url, "mysql://locker@127.0.0.1:%d/locks?create=no", server.port);
    }
    grant_documented_privileges();
    assert_status_err(wanted, hf_open(&a, url, DB_OPTIONS(), &err), &err);
    lock = tracked_mutex(a, "plain", NULL);
    must_acquire(lock, HF_NOWAIT);
    must_release(lock);
    if (!server.postgres) { /* read_only applies only to unprivileged users */
        db_do("SET GLOBAL read_only=1");
        assert_status_err(HF_EUNREACHABLE, hf_acquire(lock, HF_NOWAIT, NULL, &err), &err);
        assert_non_null(strstr(err.text, "takes writes"));
        db_do("SET GLOBAL read_only=0");
        must_acquire(lock, 5000);
        must_release(lock);
    }
    db_do("REVOKE INSERT ON holdfast_claim FROM locker");
    assert_status_err(HF_EREFUSED, hf_acquire(lock, HF_NOWAIT, NULL, &err), &err);
    db_do("GRANT INSERT ON holdfast_claim TO locker");
    assert_status(HF_OK, hf_close(a, 10000)); /* delivers the pending release */
}

static void must_be_refused(const char *url, const char *advice)
{
    hf_client *client;
    hf_error   err;

    assert_status_err(HF_EREFUSED, hf_open(&client, url, DB_OPTIONS(), &err), &err);
    assert_false(hf_error_is_temporary(&err));
    if (strstr(err.text, advice) == NULL || strstr(err.text, "sql_notes") != NULL ||
        strstr(err.text, "parameter") != NULL)
        fail_msg("%s", err.text);
}

static void once_must_be_refused(const char *table, const char *advice)
{
    hf_client *client = db_open(server.url);
    hf_lock   *lock;
    hf_error   err;
    char       sql[100];

    snprintf(sql, sizeof sql, "ALTER TABLE %s RENAME TO aside", table);
    db_do(sql);
    assert_status(HF_OK, hf_once(&lock, client, "job", FOR_A_DAY(), NULL, NULL));
    assert_status_err(HF_EREFUSED, hf_acquire(lock, HF_NOWAIT, NULL, &err), &err);
    snprintf(sql, sizeof sql, "ALTER TABLE aside RENAME TO %s", table);
    db_do(sql);
    if (strstr(err.text, advice) == NULL || strstr(err.text, "needs the table holdfast_mark") != NULL)
        fail_msg("%s", err.text);
    hf_free(lock);
    hf_close(client, 10000);
}

/* On PostgreSQL, a store without its marks looks like one from before there were marks. */
static void once_names_the_one_table_that_is_missing(void **state)
{
    (void)state;
    once_must_be_refused("holdfast_claim", "holdfast_claim");
    if (!server.postgres)
        once_must_be_refused("holdfast_mark", ": the table holdfast_mark was dropped");
}

/* A migration tool drops the tables that it does not know. Each message says how to go on. */
static void dropped_tables_come_back_only_without_a_trace(void **state)
{
    (void)state;
    char url[200];

    snprintf(url, sizeof url, "%s?create=no", test_url);
    db_do("DROP TABLE holdfast_claim, holdfast_lock, holdfast_meta CASCADE");
    must_be_refused(url, "holdfast schema");
    must_be_refused(server.url, "holdfast_mark");
    db_do("DROP TABLE holdfast_mark");
    if (!server.postgres) {
        must_be_refused(server.url, "to start afresh, also drop holdfast_view");
        db_do("DROP VIEW holdfast_view");
    }
    must_close(db_open(server.url));
    must_close(db_open(url));
}

/* An operator at an SQL prompt sees the holders and the waiters. */
static void the_view_shows_holders_and_waiters(void **state)
{
    (void)state;
    hf_client *a = must_open_with(DB_OPTIONS(.note = "nightly")), *b = db_open(server.url);
    hf_lock   *lock = tracked_mutex(a, "view/1", NULL), *other = tracked_mutex(b, "view/1", NULL);
    acquirer   w;
    char       text[200];

    must_acquire(lock, HF_NOWAIT);
    acquirer_start(&w, other, 60000, 0);
    must_reach(a, "view/1", 1, 1);
    assert_true(dbserver_sql(
        &server,
        server.postgres ? "SELECT key||' '||kind||' '||state||' '||place||' '||note FROM holdfast_view"
                          " ORDER BY place"
                        : "SELECT CONCAT_WS(' ',`key`,kind,state,place,note) FROM holdfast_view ORDER BY place",
        text, sizeof text));
    assert_string_equal(text, "view/1 mutex holds 1 nightly");
    assert_int_equal(query_number("SELECT count(*) FROM holdfast_view WHERE state='waits' AND place=2"), 1);
    assert_int_equal(
        query_number(server.postgres ? "SELECT count(*) FROM holdfast_view WHERE created_time<=now() AT TIME ZONE 'UTC'"
                                       " AND expired_time>now() AT TIME ZONE 'UTC' AND lock_by<>''"
                                     : "SELECT count(*) FROM holdfast_view WHERE created_time<=UTC_TIMESTAMP()"
                                       " + INTERVAL 1 SECOND AND expired_time>UTC_TIMESTAMP() AND lock_by<>''"),
        2);
    must_release(lock);
    acquirer_join(&w);
    must_close(a);
    must_close(b);
}

/* Neither the server's time zone nor the client's affects a lease. */
static void time_zones_have_no_effect(void **state)
{
    (void)state;
    hf_client *a, *b;
    hf_lock   *lock, *other;

    db_do(server.postgres ? "ALTER DATABASE postgres SET TimeZone='America/New_York'"
                          : "SET GLOBAL time_zone='-05:00'");
    setenv("TZ", "Asia/Kolkata", 1);
    a = db_open(server.url);
    setenv("TZ", "America/New_York", 1);
    b = db_open(server.url);
    unsetenv("TZ");
    lock = tracked_mutex(a, "zone", HF_OPTIONS(.lease_ms = 3000));
    other = tracked_mutex(b, "zone", NULL);
    must_acquire(lock, HF_NOWAIT);
    assert_status(HF_BUSY, hf_acquire(other, HF_NOWAIT, NULL, NULL));
    assert_in_range(must_list(b, "zone")->of[0].left_ms, 0, 3000);
    must_acquire(other, 10000); /* within the lease, and not an hour later */
    must_release(other);
    must_close(a);
    must_close(b);
}

static int run_cases(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(cut_connections_lose_nothing, free_handles),
        cmocka_unit_test_teardown(locks_survive_a_server_restart, free_handles),
        cmocka_unit_test_teardown(a_dead_server_is_reported_in_time, free_handles),
        cmocka_unit_test_teardown(a_foreign_row_lock_is_waited_for, free_handles),
        cmocka_unit_test_teardown(deadlocks_are_retried, free_handles),
        cmocka_unit_test_teardown(the_view_shows_holders_and_waiters, free_handles),
        cmocka_unit_test_teardown(time_zones_have_no_effect, free_handles),
        cmocka_unit_test_teardown(the_documented_privileges_are_enough, free_handles),
        cmocka_unit_test_teardown(once_names_the_one_table_that_is_missing, free_handles),
        cmocka_unit_test_teardown(dropped_tables_come_back_only_without_a_trace, free_handles),
    };
    int failed;

    store_begin(server.url);
    failed = cmocka_run_group_tests_name("server faults", tests, NULL, NULL);
    store_end();
    return failed;
}

int main(int argc, char **argv)
{
    page_path = argc > 2 ? argv[2] : "docs/stores/databases.md";
    return db_main(argc, argv, run_cases);
}

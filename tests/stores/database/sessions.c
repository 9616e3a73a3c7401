/* SPDX-License-Identifier: MIT */
/*
 * Database sessions: unusual server defaults, idle timeouts, KILL QUERY, many names in one session, and writes to a
 * dead server.
 */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fixture.h"

static const char *own_url(void)
{
    return db_url("app", server.postgres ? "postgres" : "locks", "");
}

static const char *count_sessions(void)
{
    const char *sql = "SELECT COUNT(*) FROM information_schema.processlist"
                      " WHERE db='locks' AND id<>CONNECTION_ID()";

    if (server.postgres)
        sql = "SELECT count(*) FROM pg_stat_activity WHERE application_name='holdfast'";
    return sql;
}

/* The session starts without autocommit, serializable, read-only, or with other formats for bytes and text. */
static void defaults_of_the_server_do_not_matter(void **state)
{
    (void)state;
    db_do(server.postgres
              ? "CREATE ROLE plain LOGIN SUPERUSER; ALTER ROLE plain SET default_transaction_isolation='serializable';"
                " ALTER ROLE plain SET default_transaction_read_only=on; ALTER ROLE plain SET bytea_output='escape';"
                " ALTER ROLE plain SET standard_conforming_strings=off; ALTER ROLE plain SET DateStyle='German'"
              : "CREATE USER plain@'%'; GRANT ALL ON locks.* TO plain@'%'; SET GLOBAL init_connect='SET autocommit=0,"
                "sql_mode=\\'ANSI_QUOTES,NO_BACKSLASH_ESCAPES\\',time_zone=\\'+09:00\\''; SET GLOBAL"
                " tx_isolation='SERIALIZABLE'; SET GLOBAL completion_type='CHAIN'");
    db_must_work(db_url("plain", server.postgres ? "postgres" : "locks", ""), "defaults/\xff\\'");
    if (!server.postgres)
        db_do("SET GLOBAL init_connect=''; SET GLOBAL tx_isolation='REPEATABLE-READ'; SET GLOBAL"
              " completion_type='NO_CHAIN'");
}

/* PGCLIENTENCODING is meant for psql. This note cannot be represented in LATIN1. */
static void the_encoding_of_the_environment_does_not_matter(void **state)
{
    hf_client *one, *two;
    hf_lock   *held, *wanted;
    hf_error   err;

    (void)state;
    setenv("PGCLIENTENCODING", "LATIN1", 1);
    one = db_open(own_url());
    two = db_open(own_url());
    unsetenv("PGCLIENTENCODING");
    held = must_mutex(one, "encoding", HF_OPTIONS(.note = "\xe6\x97\xa5\xe6\x9c\xac"));
    wanted = must_mutex(two, "encoding", NULL);
    must_acquire(held, 5000);
    assert_status_err(HF_BUSY, hf_acquire(wanted, HF_NOWAIT, NULL, &err), &err);
    assert_string_equal(err.holder.note, "\xe6\x97\xa5\xe6\x9c\xac");
    must_release(held);
    hf_free(held);
    hf_free(wanted);
    must_close(one);
    must_close(two);
}

/* The server may close an idle session, but no lock depends on it. */
static void locks_survive_idle_session_timeouts(void **state)
{
    hf_client *client;
    hf_lock   *lock;

    (void)state;
    db_do(server.postgres ? "CREATE ROLE idler LOGIN SUPERUSER; ALTER ROLE idler SET idle_session_timeout='1s'"
                          : "CREATE USER idler@'%'; GRANT ALL ON locks.* TO idler@'%'; SET GLOBAL wait_timeout=1");
    client = db_open(db_url("idler", server.postgres ? "postgres" : "locks", ""));
    lock = must_mutex(client, "idle", NULL);
    must_acquire(lock, 5000);
    sleep_ms(3000);
    assert_true(hf_left(lock) > 20000);
    must_release(lock);
    sleep_ms(1500);
    must_acquire(lock, 5000);
    must_release(lock);
    hf_free(lock);
    must_close(client);
    if (!server.postgres)
        db_do("SET GLOBAL wait_timeout=28800");
}

/* A trigger records the settings of the session, because the limits themselves take too long for a test. On MySQL, the
 * short idle limit of the acquire's transaction must be over by the release. */
static void the_server_does_not_wait_long_for_a_silent_client(void **state)
{
    hf_client *client = db_open(server.url);
    hf_lock   *lock = must_mutex(client, "limits", NULL);

    (void)state;
    db_do("CREATE TABLE limits (seen TEXT)");
    db_do(server.postgres ? "CREATE FUNCTION limits() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN INSERT INTO limits"
                            " SELECT string_agg(setting,' ' ORDER BY name) FROM pg_settings WHERE name LIKE 'tcp%';"
                            " RETURN NULL; END$$;"
                            "CREATE TRIGGER limits AFTER DELETE ON holdfast_claim EXECUTE FUNCTION limits()"
                          : "CREATE TRIGGER limits AFTER DELETE ON holdfast_claim FOR EACH ROW"
                            " INSERT INTO limits VALUES (CONCAT(@@net_write_timeout,' ',@@wait_timeout))");
    must_acquire(lock, 0);
    must_release(lock);
    hf_free(lock);
    must_close(client);
    db_do(server.postgres ? "DROP FUNCTION limits CASCADE" : "DROP TRIGGER limits");
    assert_string_equal(db_query("SELECT seen FROM limits"), server.postgres ? "3 30 10 60000" : "11 31536000");
}

/* A waiter whose blocking query is killed retries. It must not take that for a grant. */
static void a_killed_query_grants_nothing(void **state)
{
    hf_client *a = db_open(own_url()), *b = db_open(own_url());
    hf_lock   *holder = must_mutex(a, "query", NULL), *waiter = must_mutex(b, "query", NULL);
    acquirer   w;

    (void)state;
    must_acquire(holder, 5000);
    acquirer_start(&w, waiter, 30000, 0);
    must_reach(a, "query", 1, 1);
    for (int i = 0; i < 4; i++) {
        sleep_ms(300);
        if (server.postgres) {
            db_do("SELECT count(pg_cancel_backend(pid)) FROM pg_stat_activity WHERE application_name='holdfast'");
        } else {
            char sql[4096];
            snprintf(sql, sizeof sql, "%s",
                     db_query("SELECT COALESCE(GROUP_CONCAT(CONCAT('KILL QUERY ',id) SEPARATOR ';'),'DO 0') FROM"
                              " information_schema.processlist WHERE db='locks' AND id<>CONNECTION_ID()"));
            dbserver_sql(&server, sql, NULL, 0);
        }
        must_hold(a, "query", 1, 1);
    }
    int64_t before_us = now_us();
    must_release(holder);
    acquirer_join(&w);
    assert_status_err(HF_OK, w.status, &w.err);
    assert_true(w.entered_us >= before_us);
    hf_free(holder);
    hf_free(waiter);
    must_close(a);
    must_close(b);
}

/* Holds many names, and returns the number of sessions that refused attempts then add. */
static int64_t sessions_added_by_refusals(void)
{
    enum { NAMES = 12, FAILURES = 1000 };
    hf_client *a = db_open(own_url()), *b = db_open(own_url());
    hf_lock   *held[NAMES], *refused = must_mutex(b, "many/0", NULL);
    int64_t    before, added;
    char       name[32];

    for (int i = 0; i < NAMES; i++) {
        snprintf(name, sizeof name, "many/%d", i);
        held[i] = must_mutex(a, name, NULL);
        must_acquire(held[i], 5000);
    }
    assert_status(HF_BUSY, hf_acquire(refused, HF_NOWAIT, NULL, NULL));
    before = atoll(db_query(count_sessions()));
    assert_true(before > 0 && before < 20);
    for (int i = 0; i < FAILURES; i++)
        assert_status(HF_BUSY, hf_acquire(refused, HF_NOWAIT, NULL, NULL));
    added = atoll(db_query(count_sessions())) - before;
    assert_true(added <= 2);
    for (int i = 0; i < NAMES; i++) {
        assert_true(hf_left(held[i]) > 0);
        must_release(held[i]);
        hf_free(held[i]);
    }
    hf_free(refused);
    must_close(a);
    must_close(b);
    db_await(count_sessions(), 0, 0);
    return added;
}

/* One client in twenty sweeps at once, which may open a session. A leak would show with every pair of clients. */
static void many_names_and_refusals_leak_no_session(void **state)
{
    (void)state;
    for (int pairs = 1; sessions_added_by_refusals() > 0; pairs++)
        assert_true(pairs < 6);
}

/* Counts the sockets that a newly started program inherits. */
static int sockets_of_a_child(void)
{
    FILE *list = popen("exec ls -l /proc/self/fd", "re");
    char  line[512];
    int   count = 0;

    assert_non_null(list);
    while (fgets(line, sizeof line, list) != NULL)
        count += strstr(line, "socket:") != NULL;
    assert_int_equal(pclose(list), 0);
    return count;
}

/* The client libraries' sockets are close-on-exec, including the listener's. */
static void a_program_that_is_started_has_no_session(void **state)
{
    int        before = sockets_of_a_child();
    hf_client *a = db_open(own_url()), *b = db_open(own_url());
    hf_lock   *holder = must_mutex(a, "child", NULL), *waiter = must_mutex(b, "child", NULL);
    acquirer   w;

    (void)state;
    must_acquire(holder, 5000);
    acquirer_start(&w, waiter, 30000, 0);
    must_reach(a, "child", 1, 1);
    db_await_listening();
    assert_int_equal(sockets_of_a_child(), before);
    must_release(holder);
    acquirer_join(&w);
    assert_status_err(HF_OK, w.status, &w.err);
    hf_free(holder);
    hf_free(waiter);
    must_close(a);
    must_close(b);
}

/* MySQL's limit on the length of named locks does not apply to lock names, and their last byte counts. */
static void long_names_are_distinct_and_handed_over(void **state)
{
    static const size_t lengths[] = {64, 65, 193, HF_NAME_MAX};
    hf_client          *client = db_open(own_url());
    char                name[HF_NAME_MAX + 1];

    (void)state;
    for (size_t i = 0; i < sizeof lengths / sizeof lengths[0]; i++) {
        for (size_t at = 0; at < lengths[i]; at += 2)
            memcpy(name + at, "\xc3\xb6", 2);
        name[lengths[i]] = '\0';
        hf_lock *held = must_mutex(client, name, NULL), *other;
        name[lengths[i] - 1]++;
        other = must_mutex(client, name, NULL);
        name[lengths[i] - 1]--;
        must_acquire(other, HF_NOWAIT);
        db_must_work(own_url(), name);
        must_acquire(held, HF_NOWAIT);
        must_release(held);
        must_release(other);
        hf_free(held);
        hf_free(other);
    }
    must_close(client);
}

/* An UPDATE that changes no value must still count its row as found. */
static void a_renewal_that_changes_nothing_succeeds(void **state)
{
    hf_client *client = db_open(own_url());
    hf_lock   *lock = must_mutex(client, "equal", HF_OPTIONS(.lease_ms = 60000));

    (void)state;
    must_acquire(lock, HF_NOWAIT);
    for (int i = 0; i < 20; i++)
        assert_status(HF_OK, hf_renew(lock, 1000, NULL));
    assert_true(hf_left(lock) > 20000);
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

static int outlive_server(void)
{
    struct sigaction before, after;
    hf_client       *client;
    hf_lock         *lock;

    signal(SIGPIPE, SIG_DFL);
    sigaction(SIGPIPE, NULL, &before);
    bool holds = hf_open(&client, own_url(), HF_CLIENT_OPTIONS(.server_timeout_ms = 5000), NULL) == HF_OK &&
                 hf_mutex(&lock, client, "pipe", NULL, NULL) == HF_OK && hf_acquire(lock, 10000, NULL, NULL) == HF_OK;
    kill(getppid(), SIGUSR1); /* the parent may now kill the server */
    if (!holds)
        return 1;
    while (kill(server.pid, 0) == 0)
        sleep_ms(10);
    sleep_ms(200); /* PostgreSQL's backends exit after their parent */
    for (int i = 0; i < 2; i++)
        hf_renew(lock, 60000, NULL);
    hf_release(lock, NULL);
    hf_acquire(lock, 100, NULL, NULL);
    sigaction(SIGPIPE, NULL, &after);
    return before.sa_handler != after.sa_handler ? 2 : 0;
}

/* The child has the default action for SIGPIPE, which would kill it. */
static void a_server_that_is_gone_raises_no_sigpipe(void **state)
{
    sigset_t usr1;
    int      how = 0, got;
    pid_t    pid;

    (void)state;
    sigemptyset(&usr1);
    sigaddset(&usr1, SIGUSR1);
    sigprocmask(SIG_BLOCK, &usr1, NULL);
    pid = fork();
    if (pid == 0)
        _exit(outlive_server());
    assert_int_equal(sigwait(&usr1, &got), 0);
    dbserver_kill(&server);
    assert_int_equal(waitpid(pid, &how, 0), pid);
    assert_true(dbserver_restart(&server));
    assert_true(WIFEXITED(how));
    assert_int_equal(WEXITSTATUS(how), 0);
}

/* A waiter that is not notified asks again after a third of its lease, which is after the end of these waits. */
#define LONG_LEASE_MS 600000
#define LONG_LEASE HF_OPTIONS(.lease_ms = LONG_LEASE_MS)
#define WAIT_MS 90000

static hf_client *open_long(void)
{
    return db_open_with_watchdog(own_url(), LONG_LEASE_MS);
}

static void thirty_waiting_clients_fit_into_forty_sessions(void **state)
{
    enum { CLIENTS = 30 };
    static acquirer waiters[CLIENTS];
    hf_client      *holder = open_long(), *clients[CLIENTS];
    hf_lock        *held = must_mutex(holder, "thirty", LONG_LEASE);

    (void)state;
    must_acquire(held, 5000);
    for (int i = 0; i < CLIENTS; i++) {
        clients[i] = open_long();
        acquirer_start(&waiters[i], must_mutex(clients[i], "thirty", LONG_LEASE), WAIT_MS, 0);
    }
    must_reach(holder, "thirty", 1, CLIENTS);
    db_await_listening();
    print_message("%d waiters and a holder use %s sessions\n", CLIENTS, db_query(count_sessions()));
    assert_in_range(atoi(db_query(count_sessions())), CLIENTS + 1, 40); /* a sweep may open a second one */
    int64_t released_ms = now_ms();
    must_release(held);
    for (int i = 0; i < CLIENTS; i++) {
        acquirer_join(&waiters[i]);
        assert_status_err(HF_OK, waiters[i].status, &waiters[i].err);
        hf_free(waiters[i].lock);
        must_close(clients[i]);
    }
    assert_true(now_ms() - released_ms < WAIT_MS / 3);
    hf_free(held);
    must_close(holder);
}

/* The listening connection serves requests too, so the notification arrives between replies. In the last rounds that
 * connection has been replaced. */
static void a_client_that_is_busy_with_requests_is_notified(void **state)
{
    hf_client *holder = open_long(), *busy = open_long();
    hf_lock   *held = must_mutex(holder, "busy", LONG_LEASE);
    hf_lock   *wanted = must_mutex(busy, "busy", LONG_LEASE);
    acquirer   first, second;

    (void)state;
    for (int round = 0; round < 10; round++) {
        if (round % 5 == 0) {
            must_acquire(held, 5000);
            acquirer_start(&second, wanted, WAIT_MS, 0);
            must_reach(holder, "busy", 1, 1);
            assert_true(round == 0 || dbserver_cut(&server));
            db_await_listening();
            must_release(held);
            acquirer_join(&second);
        }
        int64_t until_ms = now_ms() + WAIT_MS / 3;
        acquirer_start(&first, held, WAIT_MS, 100);
        sleep_ms(20); /* either order is correct; this makes the busy client wait in most rounds */
        acquirer_start(&second, wanted, WAIT_MS, 0);
        while (must_list(busy, "busy")->total > 0)
            assert_true(now_ms() < until_ms);
        acquirer_join(&first);
        acquirer_join(&second);
        assert_status_err(HF_OK, second.status, &second.err);
    }
    hf_free(held);
    hf_free(wanted);
    must_close(holder);
    must_close(busy);
}

/* A claim may join behind a holder, get a successor, and find the holder gone when it reads the queue. It never waits,
 * but its successor waits for it to enter. The rounds release at varying moments to hit that order. */
static void a_claim_that_is_granted_while_it_joins_wakes_its_successor(void **state)
{
    enum { PERMITS = 4 };
    hf_client *holder = open_long(), *other = open_long();
    hf_lock   *all = must_semaphore(holder, "joining", PERMITS, HF_OPTIONS(.weight = PERMITS, .lease_ms = 600000));
    acquirer   joiners[PERMITS];
    uint64_t   rng = 1;

    (void)state;
    for (int64_t until_ms = now_ms() + 4000, round_us = 0; now_ms() < until_ms;) {
        must_acquire(all, WAIT_MS);
        int64_t began_us = now_us();
        for (int i = 0; i < PERMITS; i++)
            acquirer_start(&joiners[i], must_semaphore(other, "joining", PERMITS, LONG_LEASE), 15000, -1);
        sleep_us(rng_below(&rng, round_us / 2));
        must_release(all);
        for (int i = 0; i < PERMITS; i++)
            acquirer_join(&joiners[i]);
        round_us = now_us() - began_us;
        assert_true(round_us < 14000000);
        for (int i = 0; i < PERMITS; i++) {
            must_release(joiners[i].lock);
            hf_free(joiners[i].lock);
        }
    }
    hf_free(all);
    must_close(holder);
    must_close(other);
}

int db_sessions_group(void)
{
    const struct CMUnitTest postgres[] = {
        cmocka_unit_test(thirty_waiting_clients_fit_into_forty_sessions),
        cmocka_unit_test(a_client_that_is_busy_with_requests_is_notified),
    };
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(defaults_of_the_server_do_not_matter),
        cmocka_unit_test(the_encoding_of_the_environment_does_not_matter),
        cmocka_unit_test(locks_survive_idle_session_timeouts),
        cmocka_unit_test(the_server_does_not_wait_long_for_a_silent_client),
        cmocka_unit_test(a_killed_query_grants_nothing),
        cmocka_unit_test(many_names_and_refusals_leak_no_session),
        cmocka_unit_test(a_program_that_is_started_has_no_session),
        cmocka_unit_test(long_names_are_distinct_and_handed_over),
        cmocka_unit_test(a_claim_that_is_granted_while_it_joins_wakes_its_successor),
        cmocka_unit_test(a_renewal_that_changes_nothing_succeeds),
        cmocka_unit_test(a_server_that_is_gone_raises_no_sigpipe),
    };
    int failed = server.postgres ? cmocka_run_group_tests_name("listener", postgres, NULL, NULL) : 0;

    return failed + cmocka_run_group_tests_name("sessions", tests, NULL, NULL);
}

/* SPDX-License-Identifier: MIT */
/*
 * Set-ups without working notifications: PgBouncer in transaction mode, a full NOTIFY queue, and a Galera cluster,
 * whose named locks are local to a node. Locks still work, waiters poll, and the doctor reports it.
 */
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "fixture.h"
#include "lib/pgbouncer.h"
#include "lib/server.h"
#include "stores/sql/once_helpers.h"

/* ---- PgBouncer --------------------------------------------------------------------------------------------------- */

static int pooler_port;

/* With few sessions for many clients, each client uses all of them. */
static pid_t pooler_start(int sessions)
{
    pid_t pid = pgbouncer_start(&server, sessions, &pooler_port);

    assert_true(pid > 0);
    return pid;
}

static const char *pooler_url(const char *more)
{
    static char url[256];

    snprintf(url, sizeof url, "postgresql://app@127.0.0.1:%d/postgres%s", pooler_port, more);
    return url;
}

static void expect_permanent_refusal(const char *user, const char *database)
{
    char       url[256];
    hf_client *client;
    hf_error   err;

    snprintf(url, sizeof url, "postgresql://%s@127.0.0.1:%d/%s", user, pooler_port, database);
    assert_status_err(HF_EREFUSED, hf_open(&client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = 20000), &err), &err);
    assert_false(hf_error_is_temporary(&err));
}

/* PgBouncer gives both the SQLSTATE of a broken connection. */
static void a_wrong_login_is_permanent_behind_a_pooler(void **state)
{
    pid_t pooler = pooler_start(2);

    (void)state;
    expect_permanent_refusal("stranger", "postgres");
    expect_permanent_refusal("app", "missing");
    server_kill(&pooler);
}

#define THREADS 6

typedef struct worker {
    hf_client *client;
    int64_t    count, failed;
    pthread_t  thread;
} worker;

static _Atomic int64_t inside; /* number of holders */

static void *worker_run(void *arg)
{
    worker  *self = arg;
    hf_lock *lock;

    if (hf_mutex(&lock, self->client, "pooled", NULL, NULL) != HF_OK)
        return thread_error("no handle");
    for (int i = 0; i < 8; i++) {
        self->failed += hf_acquire(lock, 30000, NULL, NULL) != HF_OK;
        self->failed += ++inside != 1;
        sleep_ms(2);
        inside--;
        self->failed += hf_release(lock, NULL) != HF_OK;
        self->count++;
    }
    hf_free(lock);
    return NULL;
}

/* Waits until the pooler accepts connections. */
static hf_client *pooler_open(void)
{
    hf_client *client = NULL;
    hf_error   err;
    int        status = HF_EUNREACHABLE;

    for (int i = 0; i < 600 && status == HF_EUNREACHABLE; i++, sleep_ms(50))
        status = hf_open(&client, pooler_url(""), HF_CLIENT_OPTIONS(.server_timeout_ms = 5000), &err);
    assert_status_err(HF_OK, status, &err);
    return client;
}

static void pooler_end(pid_t pid)
{
    kill(pid, SIGKILL);
    waitpid(pid, NULL, 0);
}

static void locks_work_through_a_transaction_pooler(void **state)
{
    pid_t      pid = pooler_start(4);
    hf_client *client = pooler_open(), *clients[2];
    worker     workers[THREADS];

    (void)state;
    assert_non_null(strstr(db_doctor(client, "waiting"), "by polling: notifications do not arrive here"));
    must_close(client);
    clients[0] = db_open(pooler_url(""));
    clients[1] = db_open(pooler_url("?news=no"));
    for (int i = 0; i < THREADS; i++) {
        workers[i] = (worker){.client = clients[i % 2]};
        assert_int_equal(pthread_create(&workers[i].thread, NULL, worker_run, &workers[i]), 0);
    }
    for (int i = 0; i < THREADS; i++) {
        void *error;
        pthread_join(workers[i].thread, &error);
        assert_null(error);
        assert_int_equal(workers[i].failed, 0);
        assert_int_equal(workers[i].count, 8);
    }
    must_hold(clients[0], "pooled", 0, 0);
    must_close(clients[0]);
    must_close(clients[1]);
    pooler_end(pid);
}

static void count_success(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    (void)lock;
    (void)grant;
    (void)err;
    *(int *)arg += status == HF_OK;
}

/* The requests pile up while the pooler is stopped. Rows of one transaction have the same xmin. */
static void requests_share_commits_through_a_transaction_pooler(void **state)
{
    enum { CALLS = 40 };
    pid_t    pid = pooler_start(4);
    hf_lock *locks[CALLS];
    char     name[32];

    (void)state;
    must_close(pooler_open());
    hf_client *client = db_open(pooler_url("?connections=1"));
    for (int i = 0; i < CALLS; i++) {
        snprintf(name, sizeof name, "shared/%d", i);
        assert_status(HF_OK, hf_once(&locks[i], client, name, FOR_A_DAY(), NULL, NULL));
    }
    for (int completes = 0; completes < 2; completes++) {
        int done = 0;
        kill(pid, SIGSTOP);
        for (int i = 0; i < CALLS; i++)
            assert_status(HF_OK, completes ? hf_complete_start(locks[i], "x", 1, count_success, &done)
                                           : hf_acquire_start(locks[i], 30000, count_success, &done));
        sleep_ms(200);
        kill(pid, SIGCONT);
        for (int64_t until_ms = now_ms() + 60000; done < CALLS; hf_dispatch(client), sleep_ms(5))
            assert_true(now_ms() < until_ms);
        db_await(completes ? "SELECT count(DISTINCT xmin::text) FROM holdfast_mark WHERE name LIKE 'shared/%'"
                           : "SELECT count(DISTINCT xmin::text) FROM holdfast_claim WHERE name LIKE 'shared/%'",
                 1, CALLS - 1);
    }
    for (int i = 0; i < CALLS; i++)
        hf_free(locks[i]);
    must_close(client);
    db_do("DELETE FROM holdfast_mark WHERE name LIKE 'shared/%'");
    pooler_end(pid);
}

/* Prisma's URL for Supabase. Each transaction sets the schema, and the shared session keeps its own. */
static void a_schema_is_honoured_through_a_transaction_pooler(void **state)
{
    pid_t      pid = pooler_start(1);
    hf_client *plain = pooler_open();

    (void)state;
    db_do("CREATE SCHEMA tenant");
    hf_client *client = db_open(pooler_url("?pgbouncer=true&schema=tenant"));
    hf_lock   *lock = must_mutex(client, "tenant", NULL);
    must_acquire(lock, DB_TIMEOUT_MS);
    assert_string_equal(db_query("SELECT count(*) FROM tenant.holdfast_claim"), "1");
    must_hold(plain, "tenant", 0, 0);
    must_release(lock);
    hf_free(lock);
    must_close(client);
    must_close(plain);
    pooler_end(pid);
    db_do("DROP SCHEMA tenant CASCADE");
}

/* The first completion also has to create the table of marks. */
static void marks_and_tokens_work_through_a_transaction_pooler(void **state)
{
    pid_t      pid = pooler_start(2);
    hf_client *client = pooler_open(), *other = db_open(pooler_url(""));
    char       token[HF_TOKEN_SIZE];

    (void)state;
    db_do("DROP TABLE holdfast_mark");
    assert_int_equal(count_marks(other), 0);
    complete_name(client, "pooled/once", FOR_A_DAY(.tries = 1));
    expect_done(other, "pooled/once", NULL);
    detach_name(client, "pooled/token", 0, token);
    must_close(client);
    release_token(other, token);
    must_hold(other, "pooled/token", 0, 0);
    must_close(other);
    pooler_end(pid);
}

/* The state that another program finds in the pooler's only session. */
static void session_state(char *text, size_t size)
{
    dbserver pooler = server;

    pooler.port = pooler_port;
    assert_true(dbserver_sql(&pooler,
                             "SELECT concat_ws(' ',(SELECT count(*) FROM pg_prepared_statements WHERE name='theirs'),"
                             "(SELECT count(*) FROM pg_prepared_statements),(SELECT count(*) FROM"
                             " pg_listening_channels()),(SELECT string_agg(name||'='||setting,',' ORDER BY name) FROM"
                             " pg_settings WHERE source='session' AND name NOT IN ('application_name')))",
                             text, size));
}

/* A timeout setting that stayed in the session could end another program's transaction. */
static void no_setting_stays_in_a_pooled_session(void **state)
{
    pid_t      pid = pooler_start(1);
    hf_client *client = pooler_open();
    dbserver   pooler = server;
    char       before[4000], after[4000];

    (void)state;
    must_close(client);
    pooler.port = pooler_port;
    assert_true(dbserver_sql(&pooler, "PREPARE theirs AS SELECT 1", NULL, 0));
    session_state(before, sizeof before);
    db_must_work(pooler_url(""), "pooled");
    client = pooler_open();
    const char *waiting = db_doctor(client, "waiting");
    must_close(client);
    session_state(after, sizeof after);
    assert_string_equal(before, after);
    assert_int_equal(strncmp(after, "1 1 0", 5), 0);
    assert_null(strstr(after, "timeout"));
    assert_non_null(strstr(waiting, "by polling"));
    pooler_end(pid);
}

/* Restarts the server, as a standby or as a primary. */
static void restart_server(bool standby)
{
    char path[PATH_MAX + 32];

    snprintf(path, sizeof path, "%s/data/standby.signal", server.folder);
    dbserver_kill(&server);
    if (standby)
        assert_true(server_write_file(server.folder, "data/standby.signal", ""));
    else
        assert_int_equal(unlink(path), 0);
    assert_true(dbserver_restart(&server));
}

/* After a failover, a pooler may lead to the old server for a while. That is a transient error. */
static void a_standby_behind_a_pooler_is_waited_out(void **state)
{
    pid_t      pid = pooler_start(4);
    hf_client *client = pooler_open();
    hf_lock   *lock = must_mutex(client, "standby", NULL);
    hf_error   err;

    (void)state;
    must_acquire(lock, 5000);
    must_release(lock);
    restart_server(true);
    assert_status_err(HF_EUNREACHABLE, hf_acquire(lock, 3000, NULL, &err), &err);
    assert_non_null(strstr(err.text, "takes writes"));
    restart_server(false);
    must_acquire(lock, 30000);
    must_release(lock);
    hf_free(lock);
    must_close(client);
    pooler_end(pid);
}

/* ---- Notifications ----------------------------------------------------------------------------------------------- */

/* Returns false before version 17, where the size of the queue is fixed. */
static bool start_with_small_queue(void)
{
    static const char *const more[] = {"-c", "max_notify_queue_pages=64", NULL};
    char                     version[64] = "";

    if (!dbserver_sql(&server, "SHOW server_version_num", version, sizeof version) || atoi(version) < 170000)
        return false;
    dbserver_kill(&server);
    dbserver_extra_args = more;
    return dbserver_restart(&server);
}

/* A listening session with an open transaction keeps the server's queue from draining. The release must succeed
 * without NOTIFY, and the waiters poll. */
static void a_release_succeeds_with_a_full_notify_queue(void **state)
{
    enum { WAITERS = 3 };
    hf_client *client, *others[WAITERS];
    hf_lock   *holder, *waiters[WAITERS];
    acquirer   w[WAITERS];
    pid_t      listener;

    (void)state;
    if (!start_with_small_queue()) {
        print_message("needs PostgreSQL 17\n");
        return;
    }
    client = db_open(db_url("app", "postgres", "?news=no"));
    holder = must_mutex(client, "full", NULL);
    must_acquire(holder, 5000);
    for (int i = 0; i < WAITERS; i++) {
        others[i] = db_open(db_url("app", "postgres", "?news=no"));
        waiters[i] = must_mutex(others[i], "full", NULL);
        acquirer_start(&w[i], waiters[i], 60000, 0);
    }
    must_reach(client, "full", 1, WAITERS);
    listener = dbserver_sql_start(&server, "LISTEN x; COMMIT; BEGIN; SELECT pg_sleep(300)");
    db_await("SELECT count(*) FROM pg_stat_activity WHERE wait_event='PgSleep'", 1, 1);
    for (int i = 0; i < 200; i++)
        if (!dbserver_sql(&server, "SELECT pg_notify('x',repeat('x',7900))", NULL, 0))
            break;
    assert_false(dbserver_sql(&server, "SELECT pg_notify('x',repeat('y',7900))", NULL, 0)); /* the control */
    must_release(holder);
    for (int i = 0; i < WAITERS; i++) {
        acquirer_join(&w[i]);
        assert_status_err(HF_OK, w[i].status, &w[i].err);
        assert_status(HF_OK, w[i].released);
        hf_free(waiters[i]);
        must_close(others[i]);
    }
    kill(listener, SIGKILL);
    waitpid(listener, NULL, 0);
    hf_free(holder);
    must_close(client);
}

/* ---- Galera ------------------------------------------------------------------------------------------------------ */

/* Restarts the server as a cluster of one node. */
static void waiters_poll_on_a_galera_node(void **state)
{
    static char       options[80];
    const char *const more[] = {"--wsrep-on=ON",
                                "--wsrep-provider=/usr/lib/galera/libgalera_smm.so",
                                "--wsrep-cluster-address=gcomm://",
                                "--wsrep-new-cluster",
                                "--wsrep-node-address=127.0.0.1",
                                "--binlog-format=ROW",
                                "--innodb-autoinc-lock-mode=2",
                                options,
                                NULL};
    hf_client        *client;

    (void)state;
    snprintf(options, sizeof options, "--wsrep-provider-options=gmcast.listen_addr=tcp://127.0.0.1:%d", server_port());
    dbserver_kill(&server);
    dbserver_extra_args = more;
    assert_true(dbserver_restart(&server));
    client = db_open(db_url("app", "locks", ""));
    assert_string_equal(db_query("SHOW STATUS LIKE 'wsrep_ready'"), "wsrep_ready\tON");
    assert_string_equal(db_doctor(client, "waiting"),
                        "by polling: named locks do not reach the other nodes of a Galera cluster");
    must_close(client);
    db_must_work(db_url("app", "locks", ""), "galera");
    dbserver_extra_args = NULL;
}

int db_poolers_group(void)
{
    const struct CMUnitTest postgres[] = {cmocka_unit_test(locks_work_through_a_transaction_pooler),
                                          cmocka_unit_test(requests_share_commits_through_a_transaction_pooler),
                                          cmocka_unit_test(a_schema_is_honoured_through_a_transaction_pooler),
                                          cmocka_unit_test(marks_and_tokens_work_through_a_transaction_pooler),
                                          cmocka_unit_test(a_wrong_login_is_permanent_behind_a_pooler),
                                          cmocka_unit_test(no_setting_stays_in_a_pooled_session),
                                          cmocka_unit_test(a_standby_behind_a_pooler_is_waited_out),
                                          cmocka_unit_test(a_release_succeeds_with_a_full_notify_queue)};
    const struct CMUnitTest mysql[] = {cmocka_unit_test(waiters_poll_on_a_galera_node)};

    return server.postgres ? cmocka_run_group_tests_name("a pooler", postgres, NULL, NULL)
                           : cmocka_run_group_tests_name("a cluster", mysql, NULL, NULL);
}

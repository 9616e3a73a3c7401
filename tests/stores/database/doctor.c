/* SPDX-License-Identifier: MIT */
/* Servers and tables that are unsafe or unusable for locks: the doctor's findings, and the store's refusals. */
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>

#include "fixture.h"

static void must_report(const char *url, const char *topic, const char *word)
{
    hf_client  *client = db_open(url);
    const char *text = db_doctor(client, topic);

    if (strstr(text, word) == NULL)
        fail_msg("about %s: '%s' does not say '%s'", topic, text, word);
    must_close(client);
}

/* ---- PostgreSQL -------------------------------------------------------------------------------------------------- */

static void doctor_names_an_old_snapshot(void **state)
{
    hf_client *client = db_open(db_url("app", "postgres", ""));
    pid_t      dump = dbserver_sql_start(&server, "SET application_name=dump; SELECT pg_sleep(300)");

    (void)state;
    db_await("SELECT count(*) FROM pg_stat_activity WHERE application_name='dump' AND wait_event='PgSleep'", 1, 1);
    db_do("DO $$BEGIN FOR i IN 1..1100 LOOP PERFORM pg_current_xact_id(); COMMIT; END LOOP; END$$");
    assert_non_null(strstr(db_doctor(client, "snapshots"), "(app, dump)"));
    db_do("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name='dump'");
    waitpid(dump, NULL, 0);
    db_await("SELECT count(*) FROM pg_stat_activity WHERE application_name='dump'", 0, 0);
    assert_string_equal(db_doctor(client, "snapshots"), "");
    must_close(client);
}

static void doctor_notes_an_unlogged_table(void **state)
{
    (void)state;
    db_do("ALTER TABLE holdfast_mark SET UNLOGGED");
    must_report(db_url("app", "postgres", ""), "durability", "unlogged tables: holdfast_mark;");
    db_do("ALTER TABLE holdfast_mark SET LOGGED");
}

static void doctor_notes_commits_that_wait_for_no_standby(void **state)
{
    (void)state;
    db_do("SELECT pg_create_physical_replication_slot('standby')");
    must_report(db_url("app", "postgres", ""), "replication", "set synchronous_standby_names");
    db_do("SELECT pg_drop_replication_slot('standby')");
    db_do("ALTER ROLE app SET synchronous_commit=local");
    db_do("ALTER SYSTEM SET synchronous_standby_names='standby'");
    db_do("SELECT pg_reload_conf()");
    db_await("SELECT length(current_setting('synchronous_standby_names'))", 7, 7);
    must_report(db_url("app", "postgres", ""), "replication", "synchronous_commit=local");
    db_do("ALTER SYSTEM RESET synchronous_standby_names");
    db_do("SELECT pg_reload_conf()");
    db_do("ALTER ROLE app RESET synchronous_commit");
}

/* ---- MySQL ------------------------------------------------------------------------------------------------------- */

/* Such a column would make "Job" and "job" the same lock. */
static void a_name_column_that_folds_case_is_refused(void **state)
{
    hf_client *client;
    hf_error   err;

    (void)state;
    db_do("CREATE DATABASE folds");
    must_close(db_open(db_url("app", "folds", "")));
    db_do("ALTER TABLE folds.holdfast_claim MODIFY name VARCHAR(255) CHARACTER SET utf8mb4 NOT NULL");
    assert_status_err(HF_EREFUSED, hf_open(&client, db_url("app", "folds", ""), DB_OPTIONS(), &err), &err);
    assert_non_null(strstr(err.text, "byte by byte"));
    db_do("ALTER TABLE folds.holdfast_claim MODIFY name VARBINARY(1024) NOT NULL");
    db_must_work(db_url("app", "folds", ""), "folds");
}

static void doctor_notes_a_table_of_another_engine(void **state)
{
    (void)state;
    db_do("CREATE DATABASE fleeting");
    must_close(db_open(db_url("app", "fleeting", "")));
    db_do("ALTER TABLE fleeting.holdfast_meta ENGINE=MEMORY");
    must_report(db_url("app", "fleeting", ""), "durability", "the rows of holdfast_meta;");
}

static void doctor_warns_of_dumps_in_a_shared_database(void **state)
{
    (void)state;
    db_do("CREATE DATABASE shop");
    must_report(db_url("app", "shop", ""), "tables", "a database of their own");
    db_do("CREATE TABLE shop.orders (id INT PRIMARY KEY)");
    must_report(db_url("app", "shop", ""), "tables", "--single-transaction");
}

static void doctor_names_the_transaction_that_holds_up_the_purge(void **state)
{
    char  id[32], text[64];
    pid_t dump = dbserver_sql_start(&server, "START TRANSACTION WITH CONSISTENT SNAPSHOT; SELECT SLEEP(300) AS dump");

    (void)state;
    db_await("SELECT COUNT(*) FROM information_schema.processlist WHERE info LIKE 'SELECT SLEEP%'", 1, 1);
    snprintf(id, sizeof id, "%s",
             db_query("SELECT id FROM information_schema.processlist WHERE info LIKE 'SELECT SLEEP%'"));
    db_do("CREATE DATABASE busy; CREATE TABLE busy.counter AS SELECT 0 AS n;\nDELIMITER //\n"
          "CREATE PROCEDURE busy.count_up() BEGIN DECLARE i INT DEFAULT 0;"
          " WHILE i<5100 DO UPDATE busy.counter SET n=n+1; SET i=i+1; END WHILE; END//\nCALL busy.count_up()//");
    snprintf(text, sizeof text, "(connection %s)", id);
    must_report(db_url("app", "locks", ""), "snapshots", text);
    snprintf(text, sizeof text, "KILL %s", id);
    db_do(text);
    waitpid(dump, NULL, 0);
    db_do("DROP DATABASE busy");
}

static void start_with(const char *const *more)
{
    const char *const *before = dbserver_extra_args;

    if (dbserver_sql(&server, "SHUTDOWN", NULL, 0)) /* a read-only start needs a clean shutdown */
        waitpid(server.pid, NULL, 0);
    server.pid = 0;
    dbserver_extra_args = more != NULL ? more : before;
    assert_true(dbserver_restart(&server));
    dbserver_extra_args = before;
}

/* The client keeps reconnecting until it reaches a server that accepts writes. */
static void a_read_only_server_is_reported_and_retried(void **state)
{
    static const char *const reader[] = {"--innodb-read-only=ON", NULL};
    hf_client               *client;
    hf_lock                 *lock;
    hf_error                 err;

    (void)state;
    must_close(db_open(db_url("app", "locks", "")));
    start_with(reader);
    must_report(db_url("app", "locks", ""), "writes", "innodb_read_only=ON");
    client = db_open(db_url("app", "locks", ""));
    lock = must_mutex(client, "reader", NULL);
    assert_status_err(HF_EUNREACHABLE, hf_acquire(lock, HF_NOWAIT, NULL, &err), &err);
    assert_non_null(strstr(err.text, "a server that takes writes"));
    start_with(NULL);
    must_acquire(lock, 5000);
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

static void doctor_reports_an_unsynced_binary_log(void **state)
{
    static const char *const log[] = {"--log-bin=log", "--sync-binlog=0", NULL};

    (void)state;
    start_with(log);
    must_report(db_url("app", "locks", ""), "durability", "sync_binlog=0: a crash");
    db_do("SET GLOBAL sync_binlog=1");
    must_report(db_url("app", "locks", ""), "durability", "sync_binlog=1");
    start_with(NULL);
}

static void must_judge_semi_sync(hf_client *client)
{
    db_do("SET GLOBAL rpl_semi_sync_master_wait_point=AFTER_SYNC, GLOBAL rpl_semi_sync_master_enabled=ON");
    assert_non_null(strstr(db_doctor(client, "replication"), "set rpl_semi_sync_master_timeout"));
    db_do("SET GLOBAL rpl_semi_sync_master_timeout=4294967295");
    assert_non_null(strstr(db_doctor(client, "replication"), "too few replicas confirm"));
    db_do("SET GLOBAL rpl_semi_sync_master_wait_point=AFTER_COMMIT");
    assert_non_null(strstr(db_doctor(client, "replication"), "wait_point=AFTER_SYNC"));
    db_do("SET GLOBAL rpl_semi_sync_master_enabled=OFF");
}

static void doctor_notes_replication_that_falls_back(void **state)
{
    static const char *const log[] = {"--log-bin=log", NULL};
    hf_client               *client;

    (void)state;
    start_with(log);
    client = db_open(db_url("app", "locks", ""));
    assert_non_null(strstr(db_doctor(client, "replication"), "no replica follows"));
    if (strstr(db_query("SELECT VERSION()"), "MariaDB") != NULL) /* MySQL may come without the plugin */
        must_judge_semi_sync(client);
    must_close(client);
    start_with(NULL);
}

int db_doctor_group(void)
{
    const struct CMUnitTest postgres[] = {
        cmocka_unit_test(doctor_names_an_old_snapshot),
        cmocka_unit_test(doctor_notes_commits_that_wait_for_no_standby),
        cmocka_unit_test(doctor_notes_an_unlogged_table),
    };
    const struct CMUnitTest mysql[] = {
        cmocka_unit_test(a_name_column_that_folds_case_is_refused),
        cmocka_unit_test(doctor_notes_a_table_of_another_engine),
        cmocka_unit_test(doctor_warns_of_dumps_in_a_shared_database),
        cmocka_unit_test(doctor_names_the_transaction_that_holds_up_the_purge),
        cmocka_unit_test(a_read_only_server_is_reported_and_retried),
        cmocka_unit_test(doctor_reports_an_unsynced_binary_log),
        cmocka_unit_test(doctor_notes_replication_that_falls_back),
    };

    return server.postgres ? cmocka_run_group_tests_name("doctor", postgres, NULL, NULL)
                           : cmocka_run_group_tests_name("doctor", mysql, NULL, NULL);
}

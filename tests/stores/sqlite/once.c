/* SPDX-License-Identifier: MIT */
/* Marks and detached grants in the file: the first release's tables, reboots, deaths, and the sweep. */
#include <limits.h>
#include <signal.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "stores/sql/once_helpers.h"

#define HOUR_MS 3600000

static int on_row(void *number, int count, char **columns, char **names)
{
    (void)count;
    (void)names;
    *(int64_t *)number = atoll(columns[0]);
    return 0;
}

/* Runs SQL on the store's file. Returns the last number that it selects. */
static int64_t query(const char *sql)
{
    char     path[PATH_MAX];
    sqlite3 *db;
    int64_t  number = -1;

    snprintf(path, sizeof path, "%s/locks.db", test_folder);
    assert_int_equal(sqlite3_open(path, &db), SQLITE_OK);
    assert_int_equal(sqlite3_exec(db, sql, on_row, &number, NULL), SQLITE_OK);
    sqlite3_close(db);
    return number;
}

static void a_released_file_gets_marks_and_keeps_its_version(void **state)
{
    hf_client *client;

    (void)state;
    query(released_schema("sqlite"));
    query("INSERT INTO holdfast_meta VALUES ('schema', 1), ('boot', 'earlier'), ('base_us', 1), ('ceiling', 2)");
    client = must_open();
    complete_name(client, "job", NULL);
    expect_done(client, "job", NULL);
    must_close(client);
    assert_int_equal(query("SELECT value FROM holdfast_meta WHERE key = 'schema'"), 1);
    assert_int_equal(query("SELECT count(*) FROM pragma_table_info('holdfast_claim')"), 16);
}

/* The file's boot began two hours before this one. */
static void marks_and_detached_grants_survive_a_reboot(void **state)
{
    char       token[HF_TOKEN_SIZE], ended[HF_TOKEN_SIZE];
    hf_client *client = must_open();
    hf_lock   *lock;

    (void)state;
    complete_name(client, "job", NULL);
    detach_name(client, "long", 3 * HOUR_MS, token);
    detach_name(client, "short", HOUR_MS, ended);
    must_close(client);
    query("UPDATE holdfast_meta SET value = 'earlier' WHERE key = 'boot';"
          "UPDATE holdfast_meta SET value = value - 7200000000 WHERE key = 'base_us';"
          "UPDATE holdfast_meta SET value = (SELECT value FROM holdfast_meta WHERE key = 'base_us')"
          " WHERE key = 'ceiling';"
          "UPDATE holdfast_claim SET life_device = life_device - 7200000000");
    client = must_open();
    expect_done(client, "job", NULL);
    must_hold(client, NULL, 1, 0);
    assert_in_range(must_list(client, "long")->of[0].left_ms, HOUR_MS - 60000, HOUR_MS + 60000);
    assert_status(HF_LOST, hf_attach(&lock, client, ended, NULL, NULL));
    release_token(client, token);
    must_hold(client, NULL, 0, 0);
    must_close(client);
}

/* The file's boot lasted 1,000 hours, and this one seems to begin before it. */
static void a_reboot_with_a_lost_date_does_not_prolong_a_lease(void **state)
{
    char       token[HF_TOKEN_SIZE];
    hf_client *client = must_open();

    (void)state;
    detach_name(client, "deploy", HOUR_MS, token);
    must_close(client);
    query("UPDATE holdfast_meta SET value = 'earlier' WHERE key = 'boot';"
          "UPDATE holdfast_meta SET value = value + 3600000000000 WHERE key = 'ceiling';"
          "UPDATE holdfast_claim SET expires_us = expires_us + 3600000000000, life_device = life_device + 7200000000");
    must_close(must_open());
    assert_in_range(query("SELECT expires_us / 1000 FROM holdfast_claim"), HOUR_MS - 60000, HOUR_MS + 60000);
}

static _Noreturn void detach_and_die(void)
{
    char       token[HF_TOKEN_SIZE];
    hf_client *client;
    hf_lock   *lock;

    if (hf_open(&client, test_url, NULL, NULL) == HF_OK && hf_mutex(&lock, client, "deploy", NULL, NULL) == HF_OK &&
        hf_acquire(lock, 20000, NULL, NULL) == HF_OK && hf_detach(lock, HOUR_MS, token, NULL) == HF_OK)
        raise(SIGKILL);
    _exit(1);
}

/* The first release also leaves a claim without an inode to its lease. */
static void a_detached_grant_survives_a_kill(void **state)
{
    pid_t      pid = fork();
    hf_client *client;
    int        how;

    (void)state;
    if (pid == 0)
        detach_and_die();
    assert_int_equal(waitpid(pid, &how, 0), pid);
    assert_true(WIFSIGNALED(how));
    client = must_open();
    must_hold(client, "deploy", 1, 0);
    assert_int_equal(query("SELECT life_inode FROM holdfast_claim"), 0);
    must_close(client);
}

static void a_new_mark_sweeps_expired_ones(void **state)
{
    hf_client *client = must_open();

    (void)state;
    complete_name(client, "live", NULL);
    complete_name(client, "expired/1", NULL);
    complete_name(client, "expired/2", NULL);
    query("UPDATE holdfast_mark SET expires_us = 1 WHERE CAST(name AS TEXT) <> 'live'");
    complete_name(client, "new", NULL);
    assert_int_equal(query("SELECT count(*) FROM holdfast_mark"), 2);
    assert_int_equal(count_marks(client), 2);
    must_close(client);
}

static int begin(void **state)
{
    (void)state;
    store_begin("sqlite:");
    return 0;
}

static int end(void **state)
{
    (void)state;
    store_end();
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_released_file_gets_marks_and_keeps_its_version, begin, end),
        cmocka_unit_test_setup_teardown(marks_and_detached_grants_survive_a_reboot, begin, end),
        cmocka_unit_test_setup_teardown(a_reboot_with_a_lost_date_does_not_prolong_a_lease, begin, end),
        cmocka_unit_test_setup_teardown(a_detached_grant_survives_a_kill, begin, end),
        cmocka_unit_test_setup_teardown(a_new_mark_sweeps_expired_ones, begin, end),
    };

    umask(077);
    return cmocka_run_group_tests_name("sqlite, marks and tokens", tests, NULL, NULL);
}

/* SPDX-License-Identifier: MIT */
/* Requests of many threads share transactions. They pile up while this program holds the file's write lock. */
#include <sqlite3.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#include "lib/apitest.h"

#define THREADS 48
#define LONG_MS 600000

static hf_client *client;
static sqlite3   *db;

static void execute(const char *sql)
{
    assert_int_equal(sqlite3_exec(db, sql, NULL, NULL, NULL), SQLITE_OK);
}

/* Each commit adds at least one. */
static int pages_in_log(void)
{
    int pages = -1;

    assert_int_equal(sqlite3_wal_checkpoint_v2(db, NULL, SQLITE_CHECKPOINT_PASSIVE, &pages, NULL), SQLITE_OK);
    return pages;
}

static uint64_t attempts(void)
{
    hf_snapshot stats = {.size = sizeof stats};

    assert_status(HF_OK, hf_stats(client, &stats));
    return stats.attempts;
}

static void *acquire(void *lock)
{
    return (void *)(intptr_t)hf_acquire(lock, HF_NOWAIT, NULL, NULL);
}

/* Thread i wants the name "order" and i % names. */
static void acquire_together(int names, hf_lock *locks[THREADS], int statuses[THREADS])
{
    pthread_t threads[THREADS];

    execute("PRAGMA wal_checkpoint(TRUNCATE); BEGIN IMMEDIATE");
    for (int i = 0; i < THREADS; i++) {
        char name[32];
        snprintf(name, sizeof name, "order%d", i % names);
        locks[i] = must_mutex(client, name, HF_OPTIONS(.owner = HF_OWNER_HANDLE));
        assert_int_equal(pthread_create(&threads[i], NULL, acquire, locks[i]), 0);
    }
    for (int64_t until_ms = now_ms() + LONG_MS; attempts() < (uint64_t)names; sleep_ms(10))
        assert_true(now_ms() < until_ms);
    sleep_ms(200);
    execute("ROLLBACK");
    for (int i = 0; i < THREADS; i++) {
        void *status;
        pthread_join(threads[i], &status);
        statuses[i] = (int)(intptr_t)status;
    }
}

/* A release succeeds only if the claim is in the file. */
static int release_all(hf_lock *locks[THREADS], const int statuses[THREADS])
{
    int granted = 0;

    for (int i = 0; i < THREADS; i++) {
        granted += statuses[i] == HF_OK;
        if (statuses[i] == HF_OK)
            must_release(locks[i]);
        hf_free(locks[i]);
    }
    return granted;
}

static void attempts_share_commits(void **state)
{
    hf_lock *locks[THREADS];
    int      statuses[THREADS];

    (void)state;
    acquire_together(THREADS, locks, statuses);
    assert_in_range(pages_in_log(), 1, THREADS - 1);
    assert_int_equal(release_all(locks, statuses), THREADS);
}

static void members_of_a_group_exclude_each_other(void **state)
{
    hf_lock *locks[THREADS];
    int      statuses[THREADS];

    (void)state;
    acquire_together(THREADS / 4, locks, statuses);
    assert_int_equal(release_all(locks, statuses), THREADS / 4);
}

static void a_member_that_fails_fails_alone(void **state)
{
    hf_lock *locks[THREADS];
    int      statuses[THREADS];

    (void)state;
    execute("CREATE TRIGGER refuse BEFORE INSERT ON holdfast_claim WHEN NEW.name = CAST('order20' AS BLOB)"
            " BEGIN SELECT RAISE(ROLLBACK, 'refused'); END");
    acquire_together(THREADS, locks, statuses);
    assert_status(HF_EREFUSED, statuses[20]);
    assert_int_equal(release_all(locks, statuses), THREADS - 1);
}

static int begin(void **state)
{
    (void)state;
    store_begin("sqlite:");
    client = must_open_with(HF_CLIENT_OPTIONS(.watchdog_ms = LONG_MS, .server_timeout_ms = LONG_MS));
    assert_int_equal(sqlite3_open(hf_client_url(client) + strlen("sqlite://"), &db), SQLITE_OK);
    return sqlite3_busy_timeout(db, LONG_MS);
}

static int end(void **state)
{
    int status = hf_close(client, LONG_MS);

    (void)state;
    sqlite3_close(db);
    store_end();
    return status;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(attempts_share_commits, begin, end),
        cmocka_unit_test_setup_teardown(members_of_a_group_exclude_each_other, begin, end),
        cmocka_unit_test_setup_teardown(a_member_that_fails_fails_alone, begin, end),
    };

    umask(077);
    return cmocka_run_group_tests_name("sqlite, groups", tests, NULL, NULL);
}

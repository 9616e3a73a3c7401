/* SPDX-License-Identifier: MIT */
/* Threads that share one connection to SQLite. A call commits both of its rows and says HF_OK, or commits neither. */
#include <holdfast/sqlite3.h>
#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

#include "lib/apitest.h"

enum { THREADS = 4, CALLS = 2000 };

static sqlite3   *db;
static hf_client *client;
static atomic_int next_call;
static int        statuses[CALLS];

/* Each fifth call meets an error at which SQLite itself rolls back. */
static int book(hf_tx *tx, void *arg)
{
    int call = *(int *)arg;

    hf_tx_sql(tx, "INSERT INTO entry VALUES (?)", HF_PARAMS(hf_int(call)));
    if (call % 5 == 0)
        hf_tx_sql(tx, "INSERT OR ROLLBACK INTO entry VALUES (NULL)", NULL, 0);
    usleep(500);
    return hf_tx_sql(tx, "INSERT INTO entry VALUES (?)", HF_PARAMS(hf_int(call)));
}

static void *serve(void *account)
{
    for (int call; (call = next_call++) < CALLS; usleep((unsigned)call * 37 % 1000))
        statuses[call] = hf_transact(client, HF_NAMES(account), 60000, hf_sqlite3(db), book, &call, NULL, NULL, NULL);
    return NULL;
}

static int count_entry(void *rows, int columns, char *values[], char *names[])
{
    (void)columns, (void)names;
    ((int *)rows)[strtol(values[0], NULL, 10)]++;
    return 0;
}

static void each_answer_matches_its_rows(void **state)
{
    static char accounts[THREADS][2] = {"a", "b", "c", "d"};
    pthread_t   threads[THREADS];
    int         rows[CALLS] = {0}, successes = 0;

    (void)state;
    for (int i = 0; i < THREADS; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, serve, accounts[i]), 0);
    for (int i = 0; i < THREADS; i++)
        pthread_join(threads[i], NULL);
    assert_int_equal(sqlite3_exec(db, "SELECT call FROM entry", count_entry, rows, NULL), SQLITE_OK);
    for (int call = 0; call < CALLS; call++) {
        assert_int_equal(rows[call], statuses[call] == HF_OK ? 2 : 0);
        successes += statuses[call] == HF_OK;
    }
    assert_true(successes > 0);
}

static void let_other_code_begin(void *connection, const char *sql, const hf_param params[], size_t count,
                                 hf_reply *reply)
{
    if (strncmp(sql, "BEGIN", strlen("BEGIN")) == 0)
        sqlite3_exec(db, "BEGIN", NULL, NULL, NULL);
    hf_sqlite3(db).adapter->execute(connection, sql, params, count, reply);
}

static void a_failed_begin_leaves_the_other_transaction_open(void **state)
{
    hf_db_adapter adapter = *hf_sqlite3(db).adapter;
    hf_db         overtaken = {&adapter, db};

    (void)state;
    adapter.execute = let_other_code_begin;
    assert_int_equal(hf_transact(client, HF_NAMES("a"), 0, overtaken, book, NULL, NULL, NULL, NULL), HF_ETRANSACTION);
    assert_int_equal(sqlite3_exec(db, "COMMIT", NULL, NULL, NULL), SQLITE_OK);
    assert_int_equal(hf_install_guards(overtaken, NULL), HF_ETRANSACTION);
    assert_int_equal(sqlite3_exec(db, "COMMIT", NULL, NULL, NULL), SQLITE_OK);
}

static int set_up(void **state)
{
    (void)state;
    return sqlite3_open(":memory:", &db) || sqlite3_exec(db, "CREATE TABLE entry (call NOT NULL)", NULL, NULL, NULL) ||
           hf_install_guards(hf_sqlite3(db), NULL) || hf_open(&client, "memory:", NULL, NULL);
}

static int tear_down(void **state)
{
    (void)state;
    return sqlite3_close(db) || hf_close(client, 60000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_answer_matches_its_rows),
        cmocka_unit_test(a_failed_begin_leaves_the_other_transaction_open),
    };

    return cmocka_run_group_tests(tests, set_up, tear_down);
}

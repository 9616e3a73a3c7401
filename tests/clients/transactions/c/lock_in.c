/* SPDX-License-Identifier: MIT */
/* Tests what only C can get wrong in hf_lock_in(). The matrix has the rest. The program takes the URL of a database. */
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include <holdfast/guard.h>

#include "driver.h"
#include "failing_calls.h"
#include "lib/apitest.h"

#define WAIT_MS 60000
#define TEXT(literal) ((char[]){literal}) /* as a work's argument */
#define DEPOSIT(id) "UPDATE account SET balance = balance + 1 WHERE id = '" id "'"
#define expect(expected, call) assert_status_err(expected, call, &err)
#define expect_text(words) assert_string_equal(strstr(err.text, words) != NULL ? (words) : err.text, words)

static const char *url;
static hf_db       db, rival;
static hf_client  *client;
static hf_error    err;

static bool dialect_is(const char *name)
{
    return strcmp(db.adapter->dialect, name) == 0;
}

static void must_send(hf_db to, const char *sql)
{
    const char *message = driver_send(to, sql);

    if (message != NULL)
        fail_msg("%s: %s", sql, message);
}

static bool send_to_db(const char *sql, void *arg)
{
    (void)arg;
    must_send(db, sql);
    return true;
}

static int send_sql(hf_tx *tx, void *sql)
{
    return hf_tx_sql(tx, sql, NULL, 0);
}

static int lock(const char *name, int64_t wait_ms, hf_work_fn *work, void *arg)
{
    return hf_lock_in(db, &name, 1, wait_ms, HF_LOCK_IN_OPTIONS(.work = work, .arg = arg), &err);
}

static int with_key(hf_db on, hf_work_fn *work, void *arg)
{
    static int keys;
    char       key[32];

    snprintf(key, sizeof key, "order:%d", keys++);
    return hf_transact(NULL, NULL, 0, WAIT_MS, on, work, arg, HF_TX_OPTIONS(.key = key), NULL, &err);
}

static void rival_holds(const char *name)
{
    must_send(rival, "BEGIN");
    expect(HF_OK, hf_lock_in(rival, &name, 1, WAIT_MS, NULL, &err));
}

static int read_total(hf_tx *tx, void *total)
{
    hf_tx_sql(tx, "SELECT SUM(balance) FROM account", NULL, 0);
    *(int64_t *)total = hf_tx_int(tx, 0, 0);
    return 0;
}

/* Returns how many deposits were committed since the last call. */
static int64_t new_deposits(void)
{
    static int64_t total;
    int64_t        before = total;

    expect(HF_OK, with_key(db, read_total, &total));
    return total - before;
}

/* Only on MySQL can a permission end before its transaction, or outlast it. */
static void expect_no_permission(const char *sql)
{
    if (!dialect_is("mysql"))
        return;
    const char *message = driver_send(db, sql);
    assert_true(message != NULL && strstr(message, "LK012") != NULL);
}

static int reconnect(void **state)
{
    (void)state;
    driver_close(db);
    driver_close(rival);
    db = driver_connect(url, NULL);
    rival = driver_connect(url, NULL);
    new_deposits();
    return 0;
}

static void the_lock_outlasts_its_work_and_ends_with_the_transaction(void **state)
{
    (void)state;
    must_send(db, "BEGIN");
    expect(HF_OK, lock("a", HF_FOREVER, send_sql, TEXT(DEPOSIT("a"))));
    expect(HF_OK, hf_lock_in(db, HF_NAMES("b", "a", "b", "not text: \xff"), HF_FOREVER - 1, NULL, &err));
    expect_no_permission(DEPOSIT("a"));
    must_send(rival, "BEGIN");
    expect(HF_BUSY, hf_lock_in(rival, HF_NAMES("a", "c"), 30, NULL, &err));
    expect_text("\"a\", \"c\"");
    must_send(db, "COMMIT");
    must_send(rival, "ROLLBACK");
    assert_int_equal(new_deposits(), 1);
    rival_holds("a");
}

static void a_timeout_keeps_the_earlier_writes(void **state)
{
    (void)state;
    if (dialect_is("sqlite")) /* it has only one writer */
        return;
    rival_holds("b");
    must_send(db, "BEGIN");
    expect(HF_OK, lock("a", 0, send_sql, TEXT(DEPOSIT("a"))));
    expect(HF_BUSY, lock("b", 0, send_sql, TEXT(DEPOSIT("b"))));
    must_send(db, "COMMIT");
    assert_int_equal(new_deposits(), 1);
}

static void a_wait_counts_once_for_each_prefix_and_not_in_a_child(void **state)
{
    (void)state;
    hf_process_snapshot before = {.size = sizeof before}, after = before;
    hf_prefix_waits     rows[HF_PREFIXES_MAX];
    int                 status;

    rival_holds("stock:1");
    hf_process_stats(&before);
    must_send(db, "BEGIN");
    expect(HF_BUSY, hf_lock_in(db, HF_NAMES("stock:1", "stock:2"), 0, NULL, &err));
    hf_process_stats(&after);
    assert_int_equal(after.busy - before.busy, 1);
    const hf_prefix_waits *last = &rows[hf_prefix_stats(NULL, rows, HF_PREFIXES_MAX) - 1];
    assert_string_equal(last->label, "stock");
    assert_true(last->waits == 2 && last->waiting == 0);
    if (fork() == 0)
        _exit(hf_process_stats(&after) != HF_OK || after.busy != 0);
    assert_true(wait(&status) > 0 && status == 0);
}

static int nest_inside(hf_tx *tx, void *arg)
{
    (void)arg;
    hf_lock_in(db, HF_NAMES("a", "b"), 0, HF_LOCK_IN_OPTIONS(.work = send_sql, .arg = TEXT(DEPOSIT("b"))), NULL);
    expect_no_permission(DEPOSIT("b"));
    return hf_tx_sql(tx, DEPOSIT("a"), NULL, 0);
}

static int nest(hf_tx *tx, void *arg)
{
    (void)arg;
    return hf_lock_in(hf_tx_db(tx), HF_NAMES("a"), 0, HF_LOCK_IN_OPTIONS(.work = nest_inside), NULL);
}

static void an_inner_call_keeps_the_permission_of_the_outer(void **state)
{
    (void)state;
    must_send(db, "BEGIN");
    expect(HF_OK, lock("c", 0, nest, NULL));
    must_send(db, "COMMIT");
    expect_no_permission(DEPOSIT("a"));
    expect(HF_OK, with_key(db, nest, NULL));
    expect_no_permission(DEPOSIT("a"));
    assert_int_equal(new_deposits(), 4);
}

static int nest_and_compare_stamps(hf_tx *tx, void *arg)
{
    static const char query[] = "SELECT stamp FROM holdfast_guards WHERE name LIKE 'ca978112%'"; /* of "a" */

    hf_tx_sql(tx, query, NULL, 0);
    const char *before = hf_tx_text(tx, 0, 0);
    nest(tx, arg);
    hf_tx_sql(tx, query, NULL, 0);
    return strcmp(before, hf_tx_text(tx, 0, 0)) != 0;
}

static void a_guarded_transaction_keeps_its_stamp(void **state)
{
    (void)state;
    expect(HF_OK, hf_transact(client, HF_NAMES("a"), WAIT_MS, db, nest_and_compare_stamps, NULL, NULL, NULL, &err));
    assert_int_equal(new_deposits(), 2);
}

static void *lock_no_name(void *tx)
{
    hf_lock_in(hf_tx_db(tx), HF_NAMES(""), 0, NULL, NULL);
    return NULL;
}

static int ignore_a_failure(hf_tx *tx, void *thread)
{
    nest(tx, NULL);
    if (thread != NULL)
        return pthread_create(thread, NULL, lock_no_name, tx) || pthread_join(*(pthread_t *)thread, NULL);
    lock("", 0, NULL, NULL);
    return 0;
}

static void nothing_commits_after_an_ignored_failure(void **state)
{
    (void)state;
    pthread_t thread;

    expect(HF_EINVALID, with_key(db, ignore_a_failure, NULL));
    expect(HF_EINVALID, with_key(db, ignore_a_failure, &thread));
    expect_no_permission(DEPOSIT("a"));
    assert_int_equal(new_deposits(), 0);
}

static int set_result_and_fail(hf_tx *tx, void *result)
{
    return result != NULL ? hf_tx_result_json(tx, result) : 7;
}

static int leave_unread(hf_tx *tx, void *arg)
{
    (void)tx, (void)arg;
    driver_leave_unread(db);
    return 0;
}

static void a_failed_work_leaves_no_permission(void **state)
{
    (void)state;
    must_send(db, "BEGIN");
    expect(HF_EWORK, lock("a", 0, set_result_and_fail, NULL));
    assert_int_equal(err.sys, 7);
    expect(HF_EINVALID, lock("a", 0, set_result_and_fail, TEXT("1")));
    expect(HF_ETRANSACTION, lock("a", 0, send_sql, TEXT("ROLLBACK")));
    expect_no_permission(DEPOSIT("a"));
    if (!dialect_is("mysql"))
        return;
    must_send(db, "BEGIN");
    expect(HF_EDATABASE, lock("a", 0, leave_unread, NULL));
    rival_holds("a"); /* the connection was cut */
}

/* The driver sees an open transaction afterwards, as after a deadlock on MySQL. */
static int lose_the_lock_unseen(hf_tx *tx, void *arg)
{
    (void)arg;
    hf_lock_in(hf_tx_db(tx), HF_NAMES("b"), 0, NULL, NULL);
    driver_send(db, dialect_is("mysql") ? "ROLLBACK AND CHAIN" : "SELECT nothing");
    driver_send(db, DEPOSIT("a"));
    return 0;
}

static void a_work_that_has_lost_the_lock_is_no_success(void **state)
{
    (void)state;
    if (dialect_is("sqlite"))
        return;
    must_send(db, "BEGIN");
    expect(HF_ETRANSACTION, lock("a", 0, lose_the_lock_unseen, NULL));
    must_send(db, "COMMIT");
    expect_no_permission(DEPOSIT("b"));
    assert_int_equal(new_deposits(), 0);
}

static int transact_on(hf_tx *tx, void *connection)
{
    (void)tx;
    return with_key(*(hf_db *)connection, send_sql, TEXT("SELECT 1"));
}

static void the_work_may_transact_only_on_another_connection(void **state)
{
    (void)state;
    must_send(db, "BEGIN");
    if (!dialect_is("sqlite"))
        expect(HF_OK, lock("a", 0, transact_on, &rival));
    expect(HF_EWORK, lock("a", 0, transact_on, &db));
    assert_int_equal(err.sys, HF_ETRANSACTION);
}

static void an_old_snapshot_is_refused(void **state)
{
    (void)state;
    must_send(db, dialect_is("postgresql") ? "BEGIN ISOLATION LEVEL REPEATABLE READ" : "BEGIN");
    must_send(db, "SELECT balance FROM account");
    rival_holds("a");
    if (dialect_is("sqlite")) { /* without a write-ahead log, the rival cannot commit yet */
        expect(HF_RETRY, lock("a", WAIT_MS, NULL, NULL));
        reconnect(NULL);
        must_send(db, "PRAGMA journal_mode = WAL; BEGIN; SELECT balance FROM account");
        rival_holds("a");
    }
    expect(HF_OK,
           hf_lock_in(rival, HF_NAMES("a"), 0, HF_LOCK_IN_OPTIONS(.work = send_sql, .arg = TEXT(DEPOSIT("a"))), &err));
    must_send(rival, "COMMIT");
    expect(HF_RETRY, lock("a", WAIT_MS, NULL, NULL));
    expect_text(dialect_is("sqlite") ? "BEGIN IMMEDIATE" : "missed a holder");
}

static void bad_calls_are_refused(void **state)
{
    (void)state;
    char name[HF_NAME_MAX + 2] = "";

    memset(name, 'n', HF_NAME_MAX + 1);
    expect(HF_ETRANSACTION, hf_lock_in(db, HF_NAMES(name + 1, "a", name + 2), 0, NULL, &err));
    expect_text("nnn...\" and 2 more: no transaction is open");
    must_send(db, "BEGIN");
    expect(HF_EINVALID, lock(name, 0, NULL, NULL));
    expect(HF_EINVALID, lock(NULL, 0, NULL, NULL));
    expect(HF_EINVALID, lock("a", -1, NULL, NULL));
    expect(HF_EINVALID, hf_lock_in(db, NULL, 0, 0, NULL, &err));
    expect(HF_EINVALID, hf_lock_in((hf_db){0}, HF_NAMES("a"), 0, NULL, &err));
    expect(HF_EINVALID, hf_lock_in(hf_tx_db(NULL), HF_NAMES("a"), 0, NULL, &err));
    expect(HF_EINVALID, hf_lock_in(db, HF_NAMES("a"), 0, &(hf_lock_in_options){0}, &err));
    expect(HF_EINVALID, hf_lock_in(db, HF_NAMES("a"), 0, HF_LOCK_IN_OPTIONS(.spare = db), &err));
}

static void mysql_needs_no_begin_without_autocommit(void **state)
{
    (void)state;
    if (!dialect_is("mysql"))
        return;
    must_send(db, "SET autocommit = 0");
    expect(HF_OK, lock("a", 0, send_sql, TEXT(DEPOSIT("a"))));
    must_send(db, "COMMIT");
    assert_int_equal(new_deposits(), 1);
}

static void mysql_says_what_keeps_it_from_taking_over(void **state)
{
    (void)state;
    if (!dialect_is("mysql"))
        return;
    hf_db spare = driver_connect(url, NULL);
    must_send(spare, "CALL holdfast_take_over(3600)");
    rival_holds("a");
    expect(HF_BUSY, with_key(db, nest, NULL));
    expect_text("not yet been silent");
    must_send(db, "BEGIN");
    expect(HF_BUSY, lock("a", 0, NULL, NULL));
    expect_text("`spare`");
    expect(HF_BUSY, hf_lock_in(db, HF_NAMES("a"), 0, HF_LOCK_IN_OPTIONS(.spare = spare), &err));
    expect_text("not yet been silent");
    reconnect(NULL);
    must_send(spare, "CALL holdfast_take_over(0)");
    driver_close(spare);
}

static void mysql_counts_a_take_over(void **)
{
    hf_process_snapshot before = {.size = sizeof before}, after = before;

    if (!dialect_is("mysql"))
        return;
    hf_db spare = driver_connect(url, nullptr);
    must_send(spare, "CALL holdfast_take_over(1)");
    rival_holds("a");
    hf_process_stats(&before);
    must_send(db, "BEGIN");
    int status = hf_lock_in(db, HF_NAMES("a"), 3000, HF_LOCK_IN_OPTIONS(.spare = spare), &err);
    assert_true(status == HF_OK || status == HF_BUSY); /* the server may still be rolling the holder back */
    hf_process_stats(&after);
    assert_int_equal(after.take_overs - before.take_overs, 1);
    reconnect(nullptr);
    must_send(spare, "CALL holdfast_take_over(0)");
    driver_close(spare);
}

static int be_ended(hf_tx *tx, void *spare)
{
    (void)tx;
    must_send(rival, "BEGIN");
    const hf_lock_in_options *options = HF_LOCK_IN_OPTIONS(.spare = *(hf_db *)spare);
    int                       status = HF_BUSY;
    for (int tries = 0; status == HF_BUSY && tries < WAIT_MS / 1000; tries++)
        status = hf_lock_in(rival, HF_NAMES("a"), 1000, options, NULL);
    return status;
}

static void a_holder_that_was_ended_gets_an_error_and_no_signal(void **state)
{
    (void)state;
    if (dialect_is("sqlite"))
        return;
    hf_db spare = driver_connect(url, NULL);
    must_send(spare, dialect_is("mysql") ? "CALL holdfast_take_over(1)" : "SELECT holdfast_take_over(1)");
    must_send(db, "BEGIN");
    signal(SIGPIPE, SIG_DFL);
    expect(HF_EDATABASE, lock("a", 0, be_ended, &spare));
    expect_text("take-over");
    assert_non_null(driver_send(db, "COMMIT"));
    reconnect(NULL);
    must_send(spare, dialect_is("mysql") ? "CALL holdfast_take_over(0)" : "SELECT holdfast_take_over(0)");
    driver_close(spare);
}

/* The address sanitizer finds the leaks of memory. */
static void each_allocation_may_fail(void **state)
{
    (void)state;
    long n = 0;

    for (bool has_failed = true; has_failed;) {
        must_send(db, "BEGIN");
        calls_fail(++n);
        int status = lock("c", WAIT_MS, nest, NULL);
        has_failed = calls_stop_failing();
        expect(has_failed ? HF_EEXHAUSTED : HF_OK, status);
        must_send(db, "ROLLBACK");
        expect_no_permission(DEPOSIT("a"));
    }
    assert_true(n > 6);
}

static int set_up(void **state)
{
    (void)state;
    const hf_rule rule = {.size = sizeof rule, .table = "account", .lock = "ROW.id"};

    db = driver_connect(url, NULL);
    rival = driver_connect(url, NULL);
    must_send(db, "BEGIN");
    expect(HF_ETRANSACTION, lock("a", 0, NULL, NULL));
    expect_text("holdfast schema --guards");
    must_send(db, "ROLLBACK");
    expect(HF_OK, hf_install_guards(db, &err));
    must_send(db, "CREATE TABLE account (id VARCHAR(9) PRIMARY KEY, balance INT)");
    must_send(db, "INSERT INTO account VALUES ('a', 0), ('b', 0)");
    if (dialect_is("postgresql"))
        must_send(db, "SELECT holdfast_protect('account', 'ROW.id')");
    if (dialect_is("mysql"))
        expect(HF_OK, hf_guard_triggers(&rule, send_to_db, NULL, &err));
    return hf_open(&client, "memory:", NULL, &err);
}

static int tear_down(void **state)
{
    (void)state;
    driver_close(db);
    driver_close(rival);
    return hf_close(client, WAIT_MS);
}

int main(int argc, char *argv[])
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(the_lock_outlasts_its_work_and_ends_with_the_transaction, reconnect),
        cmocka_unit_test_setup(a_timeout_keeps_the_earlier_writes, reconnect),
        cmocka_unit_test_setup(a_wait_counts_once_for_each_prefix_and_not_in_a_child, reconnect),
        cmocka_unit_test_setup(an_inner_call_keeps_the_permission_of_the_outer, reconnect),
        cmocka_unit_test_setup(a_guarded_transaction_keeps_its_stamp, reconnect),
        cmocka_unit_test_setup(nothing_commits_after_an_ignored_failure, reconnect),
        cmocka_unit_test_setup(a_failed_work_leaves_no_permission, reconnect),
        cmocka_unit_test_setup(a_work_that_has_lost_the_lock_is_no_success, reconnect),
        cmocka_unit_test_setup(the_work_may_transact_only_on_another_connection, reconnect),
        cmocka_unit_test_setup(an_old_snapshot_is_refused, reconnect),
        cmocka_unit_test_setup(bad_calls_are_refused, reconnect),
        cmocka_unit_test_setup(mysql_needs_no_begin_without_autocommit, reconnect),
        cmocka_unit_test_setup(mysql_says_what_keeps_it_from_taking_over, reconnect),
        cmocka_unit_test_setup(mysql_counts_a_take_over, reconnect),
        cmocka_unit_test_setup(a_holder_that_was_ended_gets_an_error_and_no_signal, reconnect),
        cmocka_unit_test_setup(each_allocation_may_fail, reconnect),
    };

    remove("bank.db");
    url = argc > 1 ? argv[1] : "sqlite://bank.db";
    return cmocka_run_group_tests(tests, set_up, tear_down);
}

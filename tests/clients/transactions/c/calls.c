/* SPDX-License-Identifier: MIT */
/*
 * Tests what only C can get wrong in hf_transact(): values, results, stops, arguments and memory. The matrix has the
 * rest. The program takes the URL of a database.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "driver.h"
#include "failing_calls.h"
#include "lib/apitest.h"

#define WAIT_MS 60000
#define TEXT(literal) ((char[]){literal}) /* as a work's argument */
#define expect(expected, call) assert_status_err(expected, call, &err)

static const char *url;
static hf_db       db;
static hf_client  *client;
static hf_error    err;
static hf_outcome  outcome = HF_OUTCOME_INIT;

static bool dialect_is(const char *name)
{
    return strcmp(db.adapter->dialect, name) == 0;
}

/* Puts the driver's placeholders in place of up to two %s. */
static const char *sql_of(const char *format)
{
    static char sql[200];

    snprintf(sql, sizeof sql, format, driver_placeholders[0], driver_placeholders[1]);
    return sql;
}

static int run(hf_work_fn *work, void *arg, const hf_tx_options *options)
{
    hf_outcome_free(&outcome);
    return hf_transact(client, HF_NAMES("a", "b"), WAIT_MS, db, work, arg, options, &outcome, &err);
}

static int count_rows(hf_tx *tx, void *count)
{
    hf_tx_sql(tx, "SELECT id FROM item", NULL, 0);
    *(size_t *)count = hf_tx_rows(tx);
    return 0;
}

static size_t items(void)
{
    size_t count = 0;

    expect(HF_OK, run(count_rows, &count, NULL));
    return count;
}

static int add_item(hf_tx *tx, void *arg)
{
    (void)arg;
    hf_tx_sql(tx, sql_of("INSERT INTO item (id, label) VALUES (%s, %s)"), HF_PARAMS(hf_int(1), hf_text("paid")));
    hf_tx_sql(tx, sql_of("SELECT label FROM item WHERE id = %s"), HF_PARAMS(hf_int(1)));
    hf_tx_resultf(tx, "%s", hf_tx_text(tx, 0, 0));
    return 0;
}

static int clear(void **state)
{
    (void)state;
    return driver_send(db, "DELETE FROM item") != NULL || driver_send(db, "DELETE FROM holdfast_done") != NULL;
}

static int store_and_read(hf_tx *tx, void *label)
{
    hf_tx_sql(tx, sql_of("INSERT INTO item (id, label) VALUES (%s, %s)"), HF_PARAMS(hf_int(INT64_MIN), hf_text(label)));
    hf_tx_sql(tx, sql_of("INSERT INTO item VALUES (0, %s, %s)"), HF_PARAMS(hf_text(NULL), hf_blob("\0\xff'", 3)));
    hf_tx_sql(tx, sql_of("UPDATE item SET id = id + %s"), HF_PARAMS(hf_int(1)));
    size_t changed = hf_tx_rows(tx);
    hf_tx_sql(tx, sql_of("SELECT id, label, length(data), '' FROM item WHERE id < %s ORDER BY id"),
              HF_PARAMS(hf_int(9)));
    const char *found = hf_tx_text(tx, 0, 1);
    hf_tx_resultf(tx, "%zu %" PRId64 " %d %d %s", changed, hf_tx_int(tx, 0, 0), hf_tx_is_null(tx, 1, 1),
                  hf_tx_is_null(tx, 1, 3), hf_tx_text(tx, 1, 2));
    hf_tx_sql(tx, sql_of("SELECT id FROM item WHERE id = %s"), HF_PARAMS(hf_int(9)));
    return hf_tx_rows(tx) != 0 || strcmp(found, label) != 0;
}

static void values_come_back_unchanged(void **state)
{
    static const int lengths[] = {20, 511, 512, 513, 5000};
    char             label[5001];

    for (size_t i = 0; i < sizeof lengths / sizeof lengths[0]; i++) {
        clear(state);
        snprintf(label, sizeof label, "%*s", lengths[i], "'; \\ ? $1 Größe");
        expect(HF_OK, run(store_and_read, label, NULL));
        assert_string_equal(outcome.result, "2 -9223372036854775807 1 0 3");
    }
}

static int read_floats(hf_tx *tx, void *arg)
{
    (void)arg;
    hf_tx_sql(tx, "SELECT 19.9e0, 1234567890123456.5e0", NULL, 0);
    hf_tx_resultf(tx, "%s", hf_tx_text(tx, 0, 0));
    return strtod(hf_tx_text(tx, 0, 1), NULL) != 1234567890123456.5;
}

static void a_float_keeps_its_digits(void **state)
{
    (void)state;
    expect(HF_OK, run(read_floats, NULL, NULL));
    assert_string_equal(outcome.result, "19.9");
}

static int return_much(hf_tx *tx, void *arg)
{
    (void)arg;
    return hf_tx_resultf(tx, "%*c", 200000, '\0');
}

static void a_large_result_is_replayed_whole(void **state)
{
    (void)state;
    expect(HF_EINVALID, run(return_much, NULL, HF_TX_OPTIONS(.key = "large", .every = "day")));
    expect(HF_OK, run(return_much, NULL, HF_TX_OPTIONS(.key = "large")));
    expect(HF_OK, run(add_item, NULL, HF_TX_OPTIONS(.key = "large")));
    assert_int_equal(outcome.result_len, 200000);
    assert_int_equal(strspn(outcome.result, " "), 199999);
}

static int fill_a_packet(hf_tx *tx, void *arg)
{
    add_item(tx, arg);
    hf_tx_sql(tx, "SELECT @@max_allowed_packet DIV 2", NULL, 0);
    return hf_tx_resultf(tx, "%*c", (int)hf_tx_int(tx, 0, 0), 'x');
}

static void a_result_beyond_the_packet_size_says_so(void **state)
{
    (void)state;
    if (!dialect_is("mysql"))
        return;
    expect(HF_EINVALID, run(fill_a_packet, NULL, HF_TX_OPTIONS(.key = "packet")));
    assert_non_null(strstr(err.text, "max_allowed_packet"));
    assert_int_equal(items(), 0);
}

static void a_wait_outlasts_the_idle_limit_of_mysql(void **state)
{
    const hf_options *for_a_while = HF_OPTIONS(.min_hold_ms = 5000);

    if (!dialect_is("mysql"))
        return;
    for (int is_periodic = 0; is_periodic < 2; is_periodic++) {
        hf_lock *holder;

        clear(state);
        assert_null(driver_send(db, "SET wait_timeout = 4"));
        expect(HF_OK, hf_mutex(&holder, client, is_periodic ? "idle" : "b", for_a_while, &err));
        expect(HF_OK, hf_acquire(holder, WAIT_MS, NULL, &err));
        hf_free(holder);
        expect(HF_OK, run(add_item, NULL, HF_TX_OPTIONS(.key = "idle", .every = is_periodic ? "360d" : NULL)));
        assert_null(driver_send(db, "SET wait_timeout = DEFAULT"));
    }
}

static int read_a_number_carelessly(hf_tx *tx, void *query)
{
    add_item(tx, NULL);
    hf_tx_sql(tx, query, NULL, 0);
    hf_tx_int(tx, 0, 1);
    return add_item(tx, NULL);
}

static int pass_too_few_parameters(hf_tx *tx, void *arg)
{
    (void)arg;
    return hf_tx_sql(tx, sql_of("INSERT INTO item (id, label) VALUES (%s, %s)"), HF_PARAMS(hf_int(1)));
}

static void nothing_commits_after_an_ignored_failure(void **state)
{
    (void)state;
    expect(HF_EDATABASE, run(read_a_number_carelessly, TEXT("SELECT 1, missing"), NULL));
    assert_non_null(strstr(err.text, "missing"));
    assert_null(outcome.result);
    expect(HF_EINVALID, run(read_a_number_carelessly, TEXT("SELECT 1, 2 FROM item WHERE id = 9"), NULL));
    expect(HF_EINVALID, run(read_a_number_carelessly, TEXT("SELECT 1 UNION SELECT 2"), NULL));
    expect(HF_EINVALID, run(read_a_number_carelessly, TEXT("SELECT 1, NULL"), NULL));
    expect(HF_EINVALID, run(read_a_number_carelessly, TEXT("SELECT 1, 19.9"), NULL));
    expect(HF_EINVALID, run(read_a_number_carelessly, TEXT("SELECT 1, '9223372036854775808'"), NULL));
    expect(HF_EINVALID, run(read_a_number_carelessly, NULL, NULL));
    expect(HF_ETRANSACTION, run(read_a_number_carelessly, TEXT("ROLLBACK"), NULL));
    expect(HF_EDATABASE, run(pass_too_few_parameters, NULL, NULL));
    assert_int_equal(items(), 0);
}

static int fail_amid_a_query(hf_tx *tx, void *arg)
{
    add_item(tx, arg);
    driver_leave_unread(db);
    return 7;
}

static void an_unread_result_leaves_no_transaction(void **state)
{
    (void)state;
    hf_db first = db;

    expect(HF_EWORK, run(fail_amid_a_query, NULL, NULL));
    assert_int_equal(err.sys, 7);
    db = driver_connect(url, NULL);
    assert_int_equal(items(), 0); /* its guard would wait for that transaction */
    driver_close(first);
}

static int report_a_deadlock(hf_tx *tx, void *runs)
{
    ++*(int *)runs;
    return hf_tx_fail(tx, "40001", 1213, "deadlock");
}

static void retries_are_bounded(void **state)
{
    (void)state;
    int runs = 0;

    expect(HF_RETRY, run(report_a_deadlock, &runs, HF_TX_OPTIONS(.retries = 2)));
    assert_int_equal(runs, 3);
}

static void lose_reply_to_commit(void *connection, const char *sql, const hf_param params[], size_t count,
                                 hf_reply *reply)
{
    db.adapter->execute(connection, sql, params, count, reply);
    if (strstr(sql, "COMMIT") != NULL)
        hf_reply_error(reply, "08006", 0, "the connection was lost");
}

static void a_commit_in_doubt_is_settled_by_its_key(void **state)
{
    (void)state;
    const hf_tx_options *options = HF_TX_OPTIONS(.key = "not text: \xff", .retries = 5);
    hf_db_adapter        lossy = *db.adapter;

    lossy.execute = lose_reply_to_commit;
    lossy.execute_both = NULL;
    expect(HF_EINDOUBT,
           hf_transact(NULL, NULL, 0, WAIT_MS, (hf_db){&lossy, db.connection}, add_item, NULL, options, NULL, &err));
    expect(HF_OK, run(add_item, NULL, options));
    assert_false(outcome.ran);
    assert_string_equal(outcome.result, "paid");
    assert_int_equal(items(), 1);
}

static hf_process_snapshot counters(void)
{
    hf_process_snapshot now = {.size = sizeof now};

    assert_int_equal(hf_process_stats(&now), HF_OK);
    return now;
}

static int refusals;

/* Lets a later holder pass the guard, just before the call's own transaction begins. */
static void let_a_rival_in(void *connection, const char *sql, const hf_param params[], size_t count, hf_reply *reply)
{
    if (refusals-- > 0) {
        hf_db  rival = driver_connect(url, NULL);
        size_t rows;
        expect(HF_OK, hf_break(client, "c", NULL, NULL, &err));
        expect(HF_OK, hf_transact(client, HF_NAMES("c"), 0, rival, count_rows, &rows,
                                  HF_TX_OPTIONS(.lock = HF_OPTIONS(.owner = HF_OWNER_HANDLE)), NULL, &err));
        driver_close(rival);
    }
    db.adapter->execute(connection, sql, params, count, reply);
}

static void outcomes_are_counted(void **state)
{
    hf_process_snapshot before = counters();
    hf_db_adapter       slow = *db.adapter;
    size_t              rows;
    int                 runs = 0;

    a_commit_in_doubt_is_settled_by_its_key(state);
    expect(HF_RETRY, run(report_a_deadlock, &runs, HF_TX_OPTIONS(.retries = 2)));
    slow.execute = let_a_rival_in;
    slow.execute_both = NULL;
    refusals = 1;
    expect(HF_OK, hf_transact(client, HF_NAMES("c"), WAIT_MS, (hf_db){&slow, db.connection}, count_rows, &rows,
                              HF_TX_OPTIONS(.retries = 1), NULL, &err));
    assert_int_equal(counters().unknown - before.unknown, 1);
    assert_int_equal(counters().repeated - before.repeated, 1);
    assert_int_equal(counters().committed - before.committed, 3);
    assert_int_equal(counters().failed - before.failed, 1);
    assert_int_equal(counters().stale - before.stale, 1);
    assert_int_equal(counters().retried - before.retried, 3);
}

static void a_refused_commit_is_not_in_doubt(void **state)
{
    (void)state;
    if (!dialect_is("postgresql"))
        return;
    assert_null(driver_send(db, "CREATE TEMP TABLE late (id INT UNIQUE INITIALLY DEFERRED)"));
    expect(HF_EDATABASE,
           run(read_a_number_carelessly, TEXT("INSERT INTO late VALUES (1), (1) RETURNING id, id"), NULL));
    assert_int_equal(items(), 0);
}

static void a_period_is_checked_in_the_database(void **state)
{
    const hf_tx_options *current = HF_TX_OPTIONS(.key = "a", .every = "360d");
    const hf_tx_options *past =
        HF_TX_OPTIONS(.key = "fee", .every = "day", .period = "2020-02-02", .keep_ms = HF_LEASE_MAX_MS);

    expect(HF_OK, run(add_item, NULL, current));
    expect(HF_OK, run(add_item, NULL, past));
    clear(state);
    expect(HF_MISMATCH, run(add_item, NULL, current));
    expect(HF_MISMATCH, run(add_item, NULL, past)); /* it was made up just now */
    assert_int_equal(items(), 0);
}

typedef struct rival {
    size_t  names;
    hf_stop stop;
    int     status;
} rival;

static void *wait_as_rival(void *arg)
{
    rival *r = arg;
    hf_db  own = driver_connect(url, NULL);

    r->status = hf_transact(client, (const char *[]){"a"}, r->names, WAIT_MS, own, add_item, NULL,
                            HF_TX_OPTIONS(.key = "stop", .stop = &r->stop), NULL, NULL);
    driver_close(own);
    return NULL;
}

static int stop_a_rival(hf_tx *tx, void *arg)
{
    pthread_t thread;

    (void)tx;
    pthread_create(&thread, NULL, wait_as_rival, arg);
    sleep_ms(200); /* an earlier stop has the same outcome */
    hf_stop_request(&((rival *)arg)->stop);
    return pthread_join(thread, NULL);
}

static void a_stop_ends_the_wait_for_a_key_or_a_lock(void **state)
{
    for (size_t names = 0; names < 2; names++) {
        rival r = {.names = names};

        clear(state);
        expect(HF_OK, run(stop_a_rival, &r, HF_TX_OPTIONS(.key = "stop")));
        assert_status(HF_CANCELLED, r.status);
    }
}

static void bad_arguments_are_refused(void **state)
{
    (void)state;
    expect(HF_EINVALID, run(NULL, NULL, NULL));
    expect(HF_EINVALID, run(add_item, NULL, &(hf_tx_options){.key = "no size"}));
    expect(HF_EINVALID, run(add_item, NULL, HF_TX_OPTIONS(.retries = -1)));
    expect(HF_EINVALID, run(add_item, NULL, HF_TX_OPTIONS(.key = "k", .zone = "UTC")));
    expect(HF_EINVALID, run(add_item, NULL, HF_TX_OPTIONS(.lock = HF_OPTIONS(.name_len = 1))));
    expect(HF_EINVALID, hf_transact(client, HF_NAMES("a", NULL), 0, db, add_item, NULL, NULL, NULL, &err));
    expect(HF_EINVALID, hf_transact(NULL, HF_NAMES("a"), 0, db, add_item, NULL, NULL, NULL, &err));
    expect(HF_EINVALID, hf_transact(client, HF_NAMES("a"), -1, db, add_item, NULL, NULL, NULL, &err));
    expect(HF_EINVALID, hf_transact(client, HF_NAMES("a"), 0, db, add_item, NULL, NULL, &(hf_outcome){0}, &err));
    expect(HF_EINVALID, hf_install_guards((hf_db){0}, &err));
    expect(HF_EINVALID, hf_prune_guards((hf_db){db.adapter, NULL}, &err));
    expect(HF_EINVALID, hf_tx_sql(NULL, "SELECT 1", NULL, 0));
}

static void no_setting_changes_how_a_transaction_begins_or_ends(void **state)
{
    static const char *const settings[] = {"SET completion_type = 'CHAIN'", "SET completion_type = 'RELEASE'",
                                           "SET completion_type = DEFAULT /*M! , sql_mode = 'ORACLE' */"};

    if (!dialect_is("mysql"))
        return;
    for (size_t i = 0; i < sizeof settings / sizeof settings[0]; i++) {
        clear(state);
        assert_null(driver_send(db, settings[i]));
        expect(HF_OK, run(add_item, NULL, HF_TX_OPTIONS(.key = "setting")));
        expect(HF_OK, run(add_item, NULL, HF_TX_OPTIONS(.key = "setting"))); /* a repeat rolls back */
        assert_int_equal(items(), 1);
    }
    assert_null(driver_send(db, "SET sql_mode = DEFAULT"));
}

static int read_number(hf_tx *tx, void *sql)
{
    hf_tx_sql(tx, sql, NULL, 0);
    return hf_tx_resultf(tx, "%" PRId64, hf_tx_int(tx, 0, 0));
}

static void a_key_stays_done_for_ever(void **state)
{
    char sql[100];

    (void)state;
    for (int i = 0; i < 2; i++) {
        expect(HF_OK, run(add_item, NULL, HF_TX_OPTIONS(.key = "order")));
        expect(HF_OK, run(add_item, NULL, HF_TX_OPTIONS(.key = "fee", .keep_ms = HF_FOREVER, .every = "360d")));
    }
    assert_int_equal(items(), 2);
    snprintf(sql, sizeof sql, "SELECT count(*) FROM holdfast_done WHERE expires_at > %s('5000-01-01')",
             dialect_is("sqlite") ? "julianday" : "");
    expect(HF_OK, run(read_number, sql, NULL));
    assert_string_equal(outcome.result, "2");
}

static int fail_twice(hf_tx *tx, void *runs)
{
    return ++*(int *)runs < 3 ? hf_tx_fail(tx, "40001", 0, "a conflict") : 0;
}

static void the_limit_ends_no_retry(void **state)
{
    int runs = 0;

    (void)state;
    expect(HF_OK,
           hf_transact(client, HF_NAMES("a"), 0, db, fail_twice, &runs, HF_TX_OPTIONS(.retries = 2), NULL, &err));
    assert_int_equal(runs, 3);
}

static void calls_prune_by_themselves(void **state)
{
    char sql[] = "SELECT count(*) FROM holdfast_done";

    (void)state;
    if (dialect_is("sqlite"))
        return;
    expect(HF_OK, run(add_item, NULL, HF_TX_OPTIONS(.key = "old")));
    assert_null(driver_send(db, "UPDATE holdfast_done SET expires_at = '2020-01-01'"));
    for (int calls = 0; calls < 10000 && strcmp(outcome.result, "0") != 0; calls++)
        expect(HF_OK, run(read_number, sql, NULL));
    assert_string_equal(outcome.result, "0");
}

static void the_installer_turns_take_over_on(void **state)
{
    bool is_mysql = dialect_is("mysql");

    (void)state;
    expect(HF_EINVALID, hf_install_guards_with(db, HF_INSTALL_OPTIONS(.take_over_ms = 30), &err));
    expect(dialect_is("sqlite") ? HF_EINVALID : HF_OK,
           hf_install_guards_with(db, HF_INSTALL_OPTIONS(.take_over_ms = 30000), &err));
    if (dialect_is("sqlite"))
        return;
    expect(HF_OK, hf_install_guards(db, &err));
    expect(HF_OK,
           run(read_number,
               is_mysql ? TEXT("SELECT seconds FROM holdfast_take_over") : TEXT("SELECT holdfast_silence()"), NULL));
    assert_string_equal(outcome.result, "30");
    assert_null(driver_send(db, is_mysql ? "CALL holdfast_take_over(0)" : "SELECT holdfast_take_over(0)"));
}

/* Returns false if the call has no n-th allocation. */
static bool survives_failure(long n, const char *every, bool is_repeat)
{
    static int           keys;
    char                 key[32];
    const hf_tx_options *options = HF_TX_OPTIONS(.key = key, .request = "25 EUR", .every = every);

    snprintf(key, sizeof key, "order:%d", keys++);
    clear(NULL);
    if (is_repeat)
        expect(HF_OK, run(add_item, NULL, options));
    calls_fail(n);
    int  status = run(add_item, NULL, options);
    bool has_failed = calls_stop_failing();
    if (status == HF_OK)
        assert_string_equal(outcome.result, "paid");
    else
        expect(has_failed ? HF_EEXHAUSTED : HF_OK, status);
    assert_false(db.adapter->in_transaction(db.connection));
    must_reach(client, NULL, 0, 0);
    assert_int_equal(items(), status == HF_OK || is_repeat);
    expect(HF_OK, run(add_item, NULL, options));
    assert_int_equal(items(), 1);
    return has_failed;
}

/* The address sanitizer finds the leaks of memory. */
static void each_allocation_may_fail(void **state)
{
    (void)state;
    long total = 0;

    for (int variant = 0; variant < 4; variant++)
        for (long n = 1; survives_failure(n, variant < 2 ? NULL : "360d", variant % 2); n++)
            total++;
    assert_true(total > 40);
    printf("%ld allocations have failed in turn, and left no lock or transaction\n", total);
}

static int set_up(void **state)
{
    (void)state;
    db = driver_connect(url, NULL);
    expect(HF_OK, hf_open(&client, "memory:", NULL, &err));
    expect(HF_ETRANSACTION, run(add_item, NULL, NULL));
    assert_non_null(strstr(err.text, "hf_install_guards"));
    expect(HF_OK, hf_install_guards(db, &err));
    assert_null(driver_send(db, dialect_is("postgresql") ? "CREATE TABLE item (id BIGINT, label TEXT, data BYTEA)"
                                                         : "CREATE TABLE item (id BIGINT, label TEXT, data BLOB)"));
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    hf_outcome_free(&outcome);
    driver_close(db);
    return hf_close(client, WAIT_MS);
}

int main(int argc, char *argv[])
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(values_come_back_unchanged, clear),
        cmocka_unit_test_setup(a_float_keeps_its_digits, clear),
        cmocka_unit_test_setup(a_large_result_is_replayed_whole, clear),
        cmocka_unit_test_setup(a_result_beyond_the_packet_size_says_so, clear),
        cmocka_unit_test_setup(a_wait_outlasts_the_idle_limit_of_mysql, clear),
        cmocka_unit_test_setup(nothing_commits_after_an_ignored_failure, clear),
        cmocka_unit_test_setup(an_unread_result_leaves_no_transaction, clear),
        cmocka_unit_test_setup(retries_are_bounded, clear),
        cmocka_unit_test_setup(a_commit_in_doubt_is_settled_by_its_key, clear),
        cmocka_unit_test_setup(outcomes_are_counted, clear),
        cmocka_unit_test_setup(a_refused_commit_is_not_in_doubt, clear),
        cmocka_unit_test_setup(a_period_is_checked_in_the_database, clear),
        cmocka_unit_test_setup(a_stop_ends_the_wait_for_a_key_or_a_lock, clear),
        cmocka_unit_test_setup(bad_arguments_are_refused, clear),
        cmocka_unit_test_setup(no_setting_changes_how_a_transaction_begins_or_ends, clear),
        cmocka_unit_test_setup(a_key_stays_done_for_ever, clear),
        cmocka_unit_test_setup(the_limit_ends_no_retry, clear),
        cmocka_unit_test_setup(calls_prune_by_themselves, clear),
        cmocka_unit_test_setup(the_installer_turns_take_over_on, clear),
        cmocka_unit_test_setup(each_allocation_may_fail, clear),
    };

    remove("shop.db");
    url = argc > 1 ? argv[1] : "sqlite://shop.db";
    return cmocka_run_group_tests(tests, set_up, tear_down);
}

/* SPDX-License-Identifier: MIT */
/* A call leaves a connection of libpq usable, or visibly broken. The program takes the URL of a pooler. */
#include <holdfast/libpq.h>
#include <unistd.h>

#include "lib/apitest.h"

#define expect(expected, call) assert_status_err(expected, call, &err)

static PGconn  *db, *judge;
static hf_error err;

static int run(hf_work_fn *work, void *arg)
{
    static int keys;
    char       key[32];

    snprintf(key, sizeof key, "order:%d", keys++);
    return hf_transact(NULL, NULL, 0, 60000, hf_libpq(db), work, arg, HF_TX_OPTIONS(.key = key), NULL, &err);
}

static int rows_of(const char *sql)
{
    PGresult *result = PQexec(judge, sql);
    int       rows = PQntuples(result);

    assert_string_equal(PQresultErrorMessage(result), "");
    PQclear(result);
    return rows;
}

static int add_item(hf_tx *tx, void *arg)
{
    (void)arg;
    return hf_tx_sql(tx, "INSERT INTO item VALUES (1)", NULL, 0);
}

/* Checks the rows of the last call, and recovers in libpq's usual way. */
static void expect_items_and_recovery(int items)
{
    assert_int_equal(rows_of("SELECT FROM item"), items);
    if (PQstatus(db) == CONNECTION_BAD)
        PQreset(db);
    expect(HF_OK, run(add_item, NULL));
    assert_int_equal(rows_of("DELETE FROM item RETURNING id"), items + 1);
}

static int lose_session(hf_tx *tx, void *arg)
{
    add_item(tx, arg);
    while (rows_of("SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE state = 'idle in transaction'") > 0)
        usleep(100000);
    return 0;
}

static void the_session_ends_before_the_commit(void **state)
{
    (void)state;
    expect(HF_EINDOUBT, run(lose_session, NULL));
    expect_items_and_recovery(0);
}

static void the_session_ends_in_the_opening(void **state)
{
    (void)state;
    rows_of("ALTER TABLE holdfast_done ADD CONSTRAINT ends CHECK (pg_terminate_backend(pg_backend_pid())) NOT VALID");
    expect(HF_EDATABASE, run(add_item, NULL));
    rows_of("ALTER TABLE holdfast_done DROP CONSTRAINT ends");
    expect_items_and_recovery(0);
}

static int load_without_reading_the_result(hf_tx *tx, void *line)
{
    (void)tx;
    PQclear(PQexec(db, "COPY item FROM STDIN"));
    return line != NULL && (PQputCopyData(db, line, 2) != 1 || PQputCopyEnd(db, NULL) != 1);
}

static void a_bulk_load_commits_only_if_it_is_whole(void **state)
{
    (void)state;
    expect(HF_OK, run(load_without_reading_the_result, (char[]){"1\n"}));
    expect_items_and_recovery(1);
    expect(HF_ETRANSACTION, run(load_without_reading_the_result, (char[]){"x\n"}));
    expect_items_and_recovery(0);
    expect(HF_ETRANSACTION, run(load_without_reading_the_result, NULL));
    expect_items_and_recovery(0);
}

static int stay_in_a_pipeline(hf_tx *tx, void *arg)
{
    return add_item(tx, arg) || !PQenterPipelineMode(db);
}

static void a_connection_that_cannot_roll_back_is_cut(void **state)
{
    (void)state;
    expect(HF_EDATABASE, run(stay_in_a_pipeline, NULL));
    expect_items_and_recovery(0);
}

static int send_query(hf_tx *tx, void *arg)
{
    (void)tx, (void)arg;
    return !PQsendQuery(db, "VALUES (1), (2)");
}

static void a_lock_fails_if_its_work_has_left_rows_to_read(void **state)
{
    (void)state;
    PQclear(PQexec(db, "BEGIN"));
    expect(HF_ETRANSACTION,
           hf_lock_in(hf_libpq(db), HF_NAMES("a"), 60000, HF_LOCK_IN_OPTIONS(.work = send_query), &err));
    PGresult *result = PQgetResult(db);
    assert_int_equal(PQntuples(result), 2);
    PQclear(result);
    PQclear(PQexec(db, "ROLLBACK"));
}

int main(int argc, char *argv[])
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_session_ends_before_the_commit),
        cmocka_unit_test(the_session_ends_in_the_opening),
        cmocka_unit_test(a_bulk_load_commits_only_if_it_is_whole),
        cmocka_unit_test(a_connection_that_cannot_roll_back_is_cut),
        cmocka_unit_test(a_lock_fails_if_its_work_has_left_rows_to_read),
    };

    db = PQconnectdb(argv[argc - 1]);
    judge = PQconnectdb(argv[argc - 1]);
    expect(HF_OK, hf_install_guards(hf_libpq(judge), &err));
    rows_of("CREATE TABLE item (id INT)");
    int failures = cmocka_run_group_tests(tests, NULL, NULL);
    PQfinish(db);
    PQfinish(judge);
    return failures;
}

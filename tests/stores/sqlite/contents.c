/* SPDX-License-Identifier: MIT */
/*
 * The contents of the SQLite file: foreign data, invalid rows, other schema versions, other boots and other clocks.
 * A failed operation must leave no changes.
 */
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/time/clock.h"
#include "base/url/url.h"
#include "fixture.h"
#include "stores/sql/sqlite/check.h"
#include "stores/sql/sqlite/connection/conn.h"
#include "stores/sql/sqlite/files/path.h"

static void a_foreign_file_is_refused_and_untouched(void **state)
{
    const char *folder = fresh_folder();
    char        path[PATH_MAX + 64], text[64] = "";
    FILE       *f;

    (void)state;
    write_file(folder, "l.db", "these are somebody's notes, and a thousand bytes are not needed for that\n");
    expect_refusal(url_in(folder, "l.db"), HF_EREFUSED, "not an SQLite database");
    snprintf(path, sizeof path, "%s/l.db", folder);
    f = fopen(path, "re");
    assert_non_null(fgets(text, 6, f));
    fclose(f);
    assert_string_equal(text, "these");
}

static void a_fifo_or_folder_is_refused(void **state)
{
    const char *folder = fresh_folder();
    char        path[PATH_MAX + 64];

    (void)state;
    snprintf(path, sizeof path, "%s/l.db", folder);
    assert_int_equal(mkfifo(path, 0600), 0);
    expect_refusal(url_in(folder, "l.db"), HF_EREFUSED, "special file");
    unlink(path);
    assert_int_equal(mkdir(path, 0700), 0);
    expect_refusal(url_in(folder, "l.db"), HF_EREFUSED, "folder");
}

static void a_newer_schema_is_refused(void **state)
{
    const char *folder = fresh_folder();

    (void)state;
    party_close(open_url(url_in(folder, "l.db")));
    sql(folder, "UPDATE holdfast_meta SET value = 99 WHERE key = 'schema'");
    expect_refusal(url_in(folder, "l.db"), HF_EREFUSED, "layout 99");
}

static int fingerprint_row(void *arg, int count, char **columns, char **names)
{
    (void)count;
    (void)names;
    snprintf(arg, 8192, "%s", columns[0]);
    return 0;
}

/* The tables of the folder's l.db as SQLite knows them. */
static void fingerprint(const char *folder, char text[8192])
{
    char     path[PATH_MAX + 64];
    sqlite3 *db;

    text[0] = '\0';
    snprintf(path, sizeof path, "%s/l.db", folder);
    assert_int_equal(sqlite3_open(path, &db), SQLITE_OK);
    assert_int_equal(sqlite3_exec(db, "SELECT group_concat(sql) FROM (SELECT sql FROM sqlite_schema ORDER BY name)",
                                  fingerprint_row, text, NULL),
                     SQLITE_OK);
    sqlite3_close(db);
    assert_true(strlen(text) > 200);
}

/* The printed schema creates the same tables as the store does, and they work. */
static void the_printed_schema_matches_the_created_one(void **state)
{
    char     printed[8192], made[8192], path[PATH_MAX + 64];
    char     by_hand[PATH_MAX + 32];
    hf_claim claim = claim_first(&kind_mutex, "printed");
    party   *p;

    (void)state;
    snprintf(by_hand, sizeof by_hand, "%s", fresh_folder());
    sql(by_hand, hf_schema("sqlite"));
    snprintf(path, sizeof path, "%s/l.db", by_hand);
    assert_int_equal(chmod(path, 0600), 0);
    fingerprint(by_hand, printed);
    const char *folder = fresh_folder();
    party_close(open_url(url_in(folder, "l.db")));
    fingerprint(folder, made);
    assert_string_equal(printed, made);
    p = open_url(url_in(by_hand, "l.db"));
    must_grant(p, &claim);
    assert_true(release(p, &claim).found);
    party_close(p);
    sql(folder, "ALTER TABLE holdfast_meta ADD COLUMN more"); /* the control */
    fingerprint(folder, made);
    assert_string_not_equal(printed, made);
}

/* The results on invalid rows are unspecified, but there must be no invalid memory access. */
static void invalid_rows_cause_no_crash(void **state)
{
    static const char *const values[] = {"NULL",
                                         "-1",
                                         "0",
                                         "9223372036854775807",
                                         "-9223372036854775808",
                                         "1.5e300",
                                         "'text'",
                                         "x''",
                                         "zeroblob(5000)",
                                         "x'00'",
                                         "zeroblob(16)",
                                         "1000000",
                                         "4000000000000000000"};
    enum { VALUES = sizeof values / sizeof values[0] };
    const char *folder = fresh_folder();
    party      *p = open_url(url_in(folder, "l.db"));
    unsigned    seed = 7;
    char        text[1024];
    listing     l;

    (void)state;
    sql(folder,
        "DROP TABLE holdfast_claim; CREATE TABLE holdfast_claim (name, ticket, id, kind, mode, capacity, weight,"
        " expires_us, client, life_device, life_inode, host, program, note, pid, since_ms)");
    for (int round = 0; round < 100; round++) {
        hf_claim   one = claim_first(&suite_kinds[rand_r(&seed) % suite_kind_count], "rows");
        hf_renewal renewal = {.claim = &one, .lease_ms = LONG_MS, .answer = 77};
        hf_request requests[] = {{.verb = HF_VERB_ATTEMPT, .claim = &one, .attempt.queue = round % 2 == 0},
                                 {.verb = HF_VERB_RENEW, .renew.renewals = &renewal, .renew.count = 1},
                                 {.verb = HF_VERB_BREAK, .name = "rows", .name_len = 4},
                                 {.verb = HF_VERB_RELEASE, .claim = &one}};
        size_t     used = (size_t)snprintf(text, sizeof text, "INSERT INTO holdfast_claim VALUES (x'726f7773'");
        for (int column = 0; column < 15; column++)
            used += (size_t)snprintf(text + used, sizeof text - used, ", %s", values[rand_r(&seed) % VALUES]);
        snprintf(text + used, sizeof text - used, ")");
        sql(folder, text);
        list_name(p, "rows", 4, &l);
        for (size_t i = 0; i < sizeof requests / sizeof requests[0]; i++)
            party_request(p, &requests[i]);
    }
    party_close(p);
}

static void invalid_metadata_is_refused(void **state)
{
    const char *folder = fresh_folder();

    (void)state;
    party_close(open_url(url_in(folder, "l.db")));
    sql(folder, "UPDATE holdfast_meta SET value = 9223372036854775807 WHERE key = 'ceiling'");
    expect_refusal(url_in(folder, "l.db"), HF_EREFUSED, "invalid metadata");
    sql(folder, "DELETE FROM holdfast_meta");
    party_close(open_url(url_in(folder, "l.db")));
}

static hf__liveness_state unsure(void *owner, const hf__liveness *liveness)
{
    (void)owner;
    (void)liveness;
    return HF__UNSURE;
}

static bool no_memory(void *owner, const hf_claim *claim, const hf__liveness *clients, size_t count)
{
    (void)owner;
    (void)claim;
    (void)clients;
    (void)count;
    return false;
}

static void ignore(void *owner, const hf_claim *claim)
{
    (void)owner;
    (void)claim;
}

/* The attempt fails after its first write, because there is no memory to register the waiter. */
static void a_failed_attempt_is_rolled_back(void **state)
{
    static const hf__txn_hooks hooks = {unsure, no_memory, ignore};
    static hf__sqlite_path     path;
    const char                *folder = fresh_folder();
    party                     *p = open_url(url_in(folder, "l.db"));
    hf_claim                   one = claim_first(&kind_mutex, "undo"), two = claim_second(&kind_mutex, "undo");
    hf__conn                   conn;
    hf__txn                    txn = {.ops = &hf__conn_ops, .conn = &conn, .hooks = &hooks, .env = party_store(p)->env};
    hf__txn_wakes              wakes = {.count = 0};
    hf_request                 request = {
        .verb = HF_VERB_ATTEMPT, .claim = &two, .attempt.queue = true, .deadline_us = hf__after_ms(hf__now_us(), 5000)};
    hf_url   url;
    hf_error err;

    (void)state;
    must_grant(p, &one);
    assert_int_equal(hf__url_parse(&url, url_in(folder, "l.db"), &err), HF_OK);
    assert_int_equal(hf__sqlite_path_open(&path, &url, &err), HF_OK);
    assert_int_equal(hf__conn_open(&conn, &path, request.deadline_us, &err), HF_OK);
    assert_int_equal(hf__txn_attempt(&txn, &request, &wakes), HF_EEXHAUSTED);
    assert_true(sqlite3_get_autocommit(conn.db));
    assert_holds(p, "undo", 1, 0);
    hf__txn_finish(&txn);
    hf__conn_close(&conn);
    hf__url_finish(&url);
    free(wakes.list);
    party_close(p);
}

typedef struct found {
    int  severity[3];
    char topics[512];
} found;

static bool note_finding(const hf_finding *finding, void *arg)
{
    found *f = arg;

    f->severity[finding->severity]++;
    snprintf(f->topics + strlen(f->topics), sizeof f->topics - strlen(f->topics), "%s=%.20s;", finding->topic,
             finding->text);
    return strlen(f->topics) < sizeof f->topics - 64;
}

static void check_reports_loose_permissions(void **state)
{
    const char *folder = fresh_folder();
    party      *p = open_url(url_in(folder, "l.db"));
    char        path[PATH_MAX + 64];
    found       good = {.severity = {0}}, bad = {.severity = {0}};
    hf_request  request = {.verb = HF_VERB_CHECK, .check.finding = note_finding, .check.arg = &good};

    (void)state;
    party_request(p, &request);
    assert_int_equal(request.status, HF_OK);
    assert_int_equal(good.severity[2], 0);
    assert_non_null(strstr(good.topics, "journal mode=wal"));
    assert_non_null(strstr(good.topics, "rights=mode 0600"));
    assert_non_null(strstr(good.topics, "file system="));
    snprintf(path, sizeof path, "%s/l.db", folder);
    assert_int_equal(chmod(path, 0666), 0);
    request = (hf_request){.verb = HF_VERB_CHECK, .check.finding = note_finding, .check.arg = &bad};
    party_request(p, &request);
    assert_int_equal(bad.severity[2], 1);
    party_close(p);
}

static void check_reports_a_mode_without_effect(void **state)
{
    const char *folder = fresh_folder();
    found       seen = {.severity = {0}};
    hf_request  request = {.verb = HF_VERB_CHECK, .check.finding = note_finding, .check.arg = &seen};

    (void)state;
    party_close(open_url(url_in(folder, "l.db")));
    party *p = open_url(url_in(folder, "l.db?mode=0660"));
    party_request(p, &request);
    assert_int_equal(seen.severity[HF_DANGER], 1);
    assert_non_null(strstr(seen.topics, "group="));
    party_close(p);
}

static bool note_library(const hf_finding *finding, void *arg)
{
    if (strcmp(finding->topic, "SQLite") == 0)
        *(hf_finding *)arg = *finding;
    return true;
}

/* The finding is only a note: the file works, and the distribution may have fixed this version. */
static void check_reports_the_wal_reset_bug(void **state)
{
    static const int may[] = {3007000, 3040001, 3044005, 3045000, 3046001, 3050006, 3051000, 3051002};
    static const int may_not[] = {3044006, 3050007, 3051003, 3052000, 4000000};
    party           *p = open_url(url_in(fresh_folder(), "l.db"));
    hf_finding       library = {.severity = -1};
    hf_request       request = {.verb = HF_VERB_CHECK, .check.finding = note_library, .check.arg = &library};

    (void)state;
    for (size_t i = 0; i < sizeof may / sizeof may[0]; i++)
        assert_true(hf__sqlite_has_reset_bug(may[i]));
    for (size_t i = 0; i < sizeof may_not / sizeof may_not[0]; i++)
        assert_false(hf__sqlite_has_reset_bug(may_not[i]));
    party_request(p, &request);
    assert_non_null(strstr(library.text, sqlite3_libversion()));
    assert_int_equal(library.severity, hf__sqlite_has_reset_bug(sqlite3_libversion_number()) ? HF_NOTABLE : HF_FINE);
    party_close(p);
}

/* After a reboot all claims are void, and fences still rise. Here the file's boot began a day earlier. */
static void a_reboot_voids_all_claims(void **state)
{
    const char *folder = fresh_folder();
    party      *p = open_url(url_in(folder, "l.db"));
    hf_claim    one = claim_first(&kind_mutex, "boot"), two = claim_second(&kind_mutex, "boot");
    int64_t     fence = must_grant(p, &one);

    (void)state;
    party_close(p);
    p = open_url(url_in(folder, "l.db"));
    assert_int_equal(attempt(p, &two, false).answer, HF_REFUSED); /* the closed client's lease still runs */
    party_close(p);
    sql(folder, "UPDATE holdfast_meta SET value = 'another-boot' WHERE key = 'boot';"
                "UPDATE holdfast_meta SET value = value - 86400000000 WHERE key = 'base_us'");
    p = open_url(url_in(folder, "l.db"));
    assert_holds(p, "boot", 0, 0);
    two = claim_new_id(two);
    assert_true(must_grant(p, &two) > fence);
    party_close(p);
}

/* Just after a reboot, the lease clock is behind the one that the claims were made with. */
static void a_restarted_lease_clock_shows_a_reboot(void **state)
{
    const char *folder = fresh_folder();
    party      *p = open_url(url_in(folder, "l.db"));
    hf_claim    one = claim_first(&kind_mutex, "boot"), two = claim_second(&kind_mutex, "boot");
    int64_t     fence = must_grant(p, &one);

    (void)state;
    assert_true(release_keep(p, &one, LONG_MS).found);
    party_close(p);
    sql(folder, "UPDATE holdfast_meta SET value = 'another-boot' WHERE key = 'boot';"
                "UPDATE holdfast_meta SET value = value + 3600000000 WHERE key = 'ceiling'");
    p = open_url(url_in(folder, "l.db"));
    assert_true(must_grant(p, &two) > fence + 3600000000);
    party_close(p);
}

/* Fences rise even if the wall clock went back across the reboot. */
static void fences_rise_after_a_reboot_with_an_earlier_clock(void **state)
{
    const char *folder = fresh_folder();
    int64_t     ahead = hf__wall_us() + 86400 * HF_US_PER_S;
    hf_claim    one = claim_first(&kind_mutex, "boot");
    char        text[160];
    party      *p;

    (void)state;
    party_close(open_url(url_in(folder, "l.db")));
    snprintf(text, sizeof text,
             "UPDATE holdfast_meta SET value = 'another-boot' WHERE key = 'boot';"
             "UPDATE holdfast_meta SET value = %lld WHERE key = 'ceiling'",
             (long long)ahead);
    sql(folder, text);
    p = open_url(url_in(folder, "l.db"));
    assert_true(must_grant(p, &one) > ahead);
    party_close(p);
}

static void a_client_with_another_clock_is_refused(void **state)
{
    const char *folder = fresh_folder();
    hf_claim    one = claim_first(&kind_mutex, "clock");
    hf_request  request = {.verb = HF_VERB_ATTEMPT, .claim = &one, .attempt.queue = true};
    party      *p;

    (void)state;
    party_close(open_url(url_in(folder, "l.db")));
    sql(folder, "UPDATE holdfast_meta SET value = value + 3600000000 WHERE key = 'ceiling'");
    p = open_url(url_in(folder, "l.db"));
    party_request(p, &request);
    assert_int_equal(request.status, HF_EREFUSED);
    assert_non_null(strstr(request.err.text, "another clock"));
    party_close(p);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_foreign_file_is_refused_and_untouched),
        cmocka_unit_test(a_fifo_or_folder_is_refused),
        cmocka_unit_test(a_newer_schema_is_refused),
        cmocka_unit_test(the_printed_schema_matches_the_created_one),
        cmocka_unit_test(invalid_rows_cause_no_crash),
        cmocka_unit_test(invalid_metadata_is_refused),
        cmocka_unit_test(a_failed_attempt_is_rolled_back),
        cmocka_unit_test(check_reports_loose_permissions),
        cmocka_unit_test(check_reports_a_mode_without_effect),
        cmocka_unit_test(check_reports_the_wal_reset_bug),
        cmocka_unit_test(a_reboot_voids_all_claims),
        cmocka_unit_test(a_restarted_lease_clock_shows_a_reboot),
        cmocka_unit_test(fences_rise_after_a_reboot_with_an_earlier_clock),
        cmocka_unit_test(a_client_with_another_clock_is_refused),
    };

    fixture_folder();
    return cmocka_run_group_tests_name("sqlite and what is in its file", tests, NULL, NULL);
}

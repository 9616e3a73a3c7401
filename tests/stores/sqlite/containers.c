/* SPDX-License-Identifier: MIT */
/*
 * An SQLite store that the host shares with containers. systemd-nspawn and LXC give each container its own boot id,
 * so the file seems to come from another boot.
 */
#include <signal.h>
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/time/clock.h"
#include "fixture.h"
#include "helper.h"
#include "roles.h"

static const suite_spec spec = {"sqlite", &hf__sqlite_ops, PROCESS_URL};

static int end_helpers(void **state)
{
    (void)state;
    helpers_end();
    return 0;
}

/* Runs a role in a container, and checks its first line. */
static helper *start_in_container(const char *role, const char *name, const char *wanted)
{
    const char *args[] = {"container", role, name, NULL};
    helper     *h = helper_start(args);
    char        line[80];

    assert_true(helper_line(h, line, sizeof line));
    if (strncmp(line, "skip", 4) == 0) {
        if (getenv("CI") != NULL)
            fail_msg("%s", line);
        print_message("%s\n", line);
        skip();
    }
    assert_string_equal(line, wanted);
    return h;
}

static void a_holder_on_the_host_excludes_a_container(void **state)
{
    party   *p = party_open(&spec, "here");
    hf_claim job = claim_first(&kind_mutex, "job"), next = claim_first(&kind_mutex, "next");
    int64_t  fence = must_grant(p, &job);

    (void)state;
    for (int i = 0; i < 3; i++)
        assert_int_equal(helper_wait(start_in_container("try", "job", "refused")), 0);
    assert_int_equal(renew(p, &job, LONG_MS), HF_RENEWAL_RENEWED);
    assert_true(release(p, &job).found);
    assert_int_equal(helper_wait(start_in_container("try", "job", "granted")), 0);
    assert_true(must_grant(p, &next) > fence); /* the long-running client still works */
    release(p, &next);
    party_close(p);
}

static void a_holder_in_a_container_excludes_the_host(void **state)
{
    hf_claim job = claim_first(&kind_mutex, "job there");
    party   *p;
    helper  *holder;

    (void)state;
    holder = start_in_container("hold", "job there", "held");
    p = party_open(&spec, "here");
    assert_int_equal(attempt(p, &job, false).answer, HF_REFUSED);
    helper_signal(holder, SIGKILL);
    assert_int_equal(attempt(p, &job, false).answer, HF_GRANTED);
    release(p, &job);
    party_close(p);
}

/* The lease is still running, but no live client proves that this is the same boot. */
static void container_waits_for_a_name_that_is_kept(void **state)
{
    hf_claim job = claim_first(&kind_mutex, "kept job");
    party   *p = party_open(&spec, "here");

    (void)state;
    must_grant(p, &job);
    assert_true(release_keep(p, &job, LONG_MS).found);
    party_close(p);
    for (int i = 0; i < 3; i++)
        assert_int_equal(helper_wait(start_in_container("try", "kept job", "refused")), 0);
    p = party_open(&spec, "here");
    job = claim_new_id(job);
    assert_int_equal(attempt(p, &job, false).answer, HF_REFUSED);
    party_close(p);
}

/* Makes the file look as if the wall clock was set forward by this much between its first and its last use. */
static void set_clock_since(int64_t forward_us)
{
    char     text[300];
    int64_t  base_us = hf__wall_us() - hf__now_us() - forward_us;
    sqlite3 *db;

    snprintf(text, sizeof text,
             "UPDATE holdfast_meta SET value = %lld WHERE key = 'base_us';"
             "UPDATE holdfast_meta SET value = %lld WHERE key = 'ceiling'",
             (long long)base_us, (long long)(base_us + hf__now_us() + 60 * HF_US_PER_S));
    assert_int_equal(sqlite3_open(PROCESS_FILE, &db), SQLITE_OK);
    assert_int_equal(sqlite3_exec(db, text, NULL, NULL, NULL), SQLITE_OK);
    sqlite3_close(db);
}

/* A machine may use the file before it gets its time from the network. */
static void container_waits_for_a_kept_name_after_the_clock_was_set(void **state)
{
    hf_claim job = claim_first(&kind_mutex, "kept over a step");
    party   *p = party_open(&spec, "here");

    (void)state;
    must_grant(p, &job);
    assert_true(release_keep(p, &job, LONG_MS).found);
    party_close(p);
    set_clock_since(5 * HF_US_PER_S);
    assert_int_equal(helper_wait(start_in_container("try", "kept over a step", "refused")), 0);
}

static int note_boot(void *arg, int count, char **columns, char **names)
{
    (void)count;
    (void)names;
    snprintf(arg, 64, "%s", columns[0]);
    return 0;
}

static void read_boot(char boot[64])
{
    sqlite3 *db;

    boot[0] = '\0';
    assert_int_equal(sqlite3_open(PROCESS_FILE, &db), SQLITE_OK);
    assert_int_equal(sqlite3_exec(db, "SELECT value FROM holdfast_meta WHERE key = 'boot'", note_boot, boot, NULL),
                     SQLITE_OK);
    sqlite3_close(db);
}

/* Clients of the first release rely on the stored boot id alone. If a container changed it, such a client on the
 * host would delete the container's claims. */
static void container_leaves_the_stored_boot_id(void **state)
{
    char boot[64], after[64];

    (void)state;
    party_close(party_open(&spec, "here"));
    read_boot(boot);
    assert_int_equal(strlen(boot), 36);
    start_in_container("hold", "between", "held");
    read_boot(after);
    assert_string_equal(after, boot);
}

/* Imitates a client of the first release in a container, which assumes a reboot. */
static void imitate_old_client_in_container(const char *folder)
{
    sql(folder, "DELETE FROM holdfast_claim;"
                "UPDATE holdfast_meta SET value = 'of-a-container' WHERE key = 'boot';"
                "UPDATE holdfast_meta SET value = value + 90000000 WHERE key = 'base_us';"
                "UPDATE holdfast_meta SET value = value + 90000000 WHERE key = 'ceiling'");
}

static void a_client_survives_an_old_client_in_a_container(void **state)
{
    const char *folder = fresh_folder();
    party      *p = open_url(url_in(folder, "l.db"));
    hf_claim    job = claim_first(&kind_mutex, "job"), next = claim_first(&kind_mutex, "job");
    int64_t     fence = must_grant(p, &job);

    (void)state;
    imitate_old_client_in_container(folder);
    assert_int_equal(renew(p, &job, LONG_MS), HF_RENEWAL_GONE); /* the holder learns of the loss */
    assert_true(must_grant(p, &next) > fence + 60000000);
    assert_true(release(p, &next).found);
    party_close(p);
}

#define TEST(function) cmocka_unit_test_teardown(function, end_helpers)

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        TEST(a_holder_on_the_host_excludes_a_container), TEST(a_holder_in_a_container_excludes_the_host),
        TEST(container_waits_for_a_name_that_is_kept),   TEST(container_waits_for_a_kept_name_after_the_clock_was_set),
        TEST(container_leaves_the_stored_boot_id),       TEST(a_client_survives_an_old_client_in_a_container),
    };

    if (argc > 1)
        return play_process(argc, argv);
    fixture_folder();
    remove_database(PROCESS_FILE);
    return cmocka_run_group_tests_name("sqlite shared with containers", tests, NULL, NULL);
}

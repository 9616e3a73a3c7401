/* SPDX-License-Identifier: MIT */
/* When a client with 3,000 idle waiters scans. By name, they would need six polls in every 300 ms. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/time/clock.h"
#include "stores/sql/server/client/scan_plan.h"

#define MS INT64_C(1000)

static hf__db_scan scan_at(int64_t sent_us, int64_t server_us)
{
    return (hf__db_scan){.answered = true,
                         .whole = true,
                         .ended_us = sent_us + server_us,
                         .server_us = server_us,
                         .waiters = 3000,
                         .polls = 6};
}

/* How many scans begin in a minute. */
static int64_t idle_scans(int64_t server_us)
{
    hf__db_scan_plan plan = {.server_us = server_us};
    int64_t          scans = 0;

    for (; plan.idle_us < 60000 * MS; scans++) {
        hf__db_scan scan = scan_at(plan.idle_us, server_us);
        hf__db_scan_plan_update(&plan, &scan);
    }
    return scans;
}

static void idle_scans_are_bounded_in_number_and_server_time(void **state)
{
    enum { ROUNDS = 60000 / 300 };

    (void)state;
    assert_int_equal(idle_scans(1 * MS), 6 * ROUNDS);
    for (int64_t server_us = 0; server_us <= 200 * MS; server_us += 3 * MS) {
        assert_in_range(idle_scans(server_us), 1, 6 * ROUNDS);
        assert_in_range(idle_scans(server_us) * server_us, 0, 3000 * 24 * ROUNDS * 101 / 100);
    }
}

static void one_long_scan_does_not_delay_the_next(void **state)
{
    hf__db_scan_plan plan = {.server_us = 1 * MS};
    hf__db_scan      scan = scan_at(0, 100 * MS);

    (void)state;
    hf__db_scan_plan_update(&plan, &scan);
    assert_in_range(plan.idle_us, scan.ended_us, scan.ended_us + 50 * MS);
}

static void only_a_whole_reply_stands_in_for_polls(void **state)
{
    hf__db_scan_plan plan = {0};
    hf__db_scan      scan = scan_at(0, 1 * MS);

    (void)state;
    hf__db_scan_plan_update(&plan, &scan);
    assert_int_equal(plan.covered_us, 301 * MS);
    scan.whole = false;
    hf__db_scan_plan_update(&plan, &scan);
    assert_int_equal(plan.covered_us, 0);
}

static void a_failed_scan_stops_the_scans_for_a_while(void **state)
{
    hf__db_scan_plan plan = {0};
    hf__db_scan      scan = scan_at(0, 1 * MS);

    (void)state;
    scan.answered = false;
    hf__db_scan_plan_update(&plan, &scan);
    assert_int_equal(plan.covered_us, 0);
    assert_int_equal(plan.resume_us, 10001 * MS);
    assert_int_equal(plan.idle_us, HF_NEVER_US);
}

static hf__db_scan_plan plan_after(const hf__db_scan *scan)
{
    hf__db_scan_plan plan = {.server_us = scan->server_us, .break_even = 1};

    hf__db_scan_plan_update(&plan, scan);
    return plan;
}

static void scans_go_on_until_a_poll_is_quicker_or_has_been_sent(void **state)
{
    hf__db_scan scan = scan_at(0, 6 * MS);

    (void)state;
    scan.waiters = 400;
    scan.polls = 0; /* other waiters need the same poll */
    hf__db_scan_plan plan = plan_after(&scan);
    assert_true(hf__db_scans_go_on(&plan, 400, 0));
    assert_false(hf__db_scans_go_on(&plan, 100, 0));
    assert_false(hf__db_scans_go_on(&plan, 400, scan.ended_us));
}

static void scans_go_on_only_after_a_whole_reply(void **state)
{
    hf__db_scan cut = scan_at(0, 1 * MS), failed = cut;

    (void)state;
    cut.whole = failed.answered = false;
    hf__db_scan_plan after_cut = plan_after(&cut), after_failure = plan_after(&failed);
    assert_false(hf__db_scans_go_on(&after_cut, 400, 0));
    assert_false(hf__db_scans_go_on(&after_failure, 400, 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(idle_scans_are_bounded_in_number_and_server_time),
        cmocka_unit_test(one_long_scan_does_not_delay_the_next),
        cmocka_unit_test(only_a_whole_reply_stands_in_for_polls),
        cmocka_unit_test(a_failed_scan_stops_the_scans_for_a_while),
        cmocka_unit_test(scans_go_on_until_a_poll_is_quicker_or_has_been_sent),
        cmocka_unit_test(scans_go_on_only_after_a_whole_reply),
    };

    return cmocka_run_group_tests_name("scan-plan", tests, NULL, NULL);
}

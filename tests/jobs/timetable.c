/* SPDX-License-Identifier: MIT */
/* Cron expressions, and their times at a change of the clock. The suite cron-times compares many more. */
#include "jobs/timetables/timetable.h"

#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "lib/apitest.h"

#define BERLIN "CET-1CEST,M3.5.0,M10.5.0/3"
#define SPRING_MS INT64_C(1774746000000) /* Sunday, 2026-03-29: 02:00 becomes 03:00 */
#define AUTUMN_MS INT64_C(1792890000000) /* Sunday, 2026-10-25: 03:00 becomes 02:00 */
#define MINUTE_MS INT64_C(60000)

static void times_follow_their_dialect(void **state)
{
    static const struct {
        const char *cron;
        int64_t     at_ms;
        const char *latest;
    } cases[] = {
        {"0 3 * * 1-5", SPRING_MS, "2026-03-27 03:00 +0100"},
        {"*/15 8-18 * * *", SPRING_MS, "2026-03-28 18:45 +0100"},
        {"10-50/25,5 4 * JAN-feb Sat", SPRING_MS, "2026-02-28 04:35 +0100"},
        {"0 12 * * 7", SPRING_MS, "2026-03-22 12:00 +0100"},
        {"0 12 * * 0", SPRING_MS, "2026-03-22 12:00 +0100"},
        {"0 12 26 * mon", SPRING_MS, "2026-03-26 12:00 +0100"},   /* either day field */
        {"0 12 */2 * thu", SPRING_MS, "2026-03-19 12:00 +0100"},  /* both, because one begins with a star */
        {"0 12 29 feb */7", SPRING_MS, "2004-02-29 12:00 +0100"}, /* a Sunday */
        {"@weekly", SPRING_MS, "2026-03-29 00:00 +0100"},
        {"@Monthly", SPRING_MS, "2026-03-01 00:00 +0100"},
        {"30 2 * * *", SPRING_MS - 1, "2026-03-28 02:30 +0100"},
        {"30 2 * * *", SPRING_MS, "2026-03-29 03:00 +0200"},
        {"*/30 2 * * *", SPRING_MS + 60 * MINUTE_MS, "2026-03-28 02:30 +0100"},
        {"30 2 * * *", AUTUMN_MS + 45 * MINUTE_MS, "2026-10-25 02:30 +0200"},
        {"30 * * * *", AUTUMN_MS + 15 * MINUTE_MS, "2026-10-25 02:30 +0200"},
        {"30 * * * *", AUTUMN_MS + 45 * MINUTE_MS, "2026-10-25 02:30 +0100"},
        {"5/20 12 * * ?", SPRING_MS, "2026-03-28 12:45 +0100"}, /* Kubernetes */
        {"0 12 */2 ? thu", SPRING_MS, "2026-03-27 12:00 +0100"},
        {"0 12 ? * 1/6", SPRING_MS + 720 * MINUTE_MS, "2026-03-23 12:00 +0100"},
        {"30 2 * * ?", SPRING_MS, "2026-03-28 02:30 +0100"},
        {"15 30 2 * * *", SPRING_MS, "2026-03-28 02:30:15 +0100"}, /* Spring */
        {"0 30 2 * * ?", AUTUMN_MS + 45 * MINUTE_MS, "2026-10-25 02:30 +0100"},
        {"0 0 12 26 * MON", SPRING_MS, "2026-01-26 12:00 +0100"},
        {"0 0 12 ? * */2", SPRING_MS, "2026-03-27 12:00 +0100"},
        {"0 0 12 ? * SAT-SUN", SPRING_MS, "2026-03-28 12:00 +0100"},
        {"0 0 12 L * ?", SPRING_MS, "2026-02-28 12:00 +0100"},
        {"0 0 12 L-4 * ?", SPRING_MS, "2026-03-27 12:00 +0100"},
        {"0 0 12 LW * ?", SPRING_MS, "2026-02-27 12:00 +0100"},
        {"0 0 12 15W * ?", SPRING_MS, "2026-03-16 12:00 +0100"},
        {"0 0 12 1W 8 ?", AUTUMN_MS, "2026-08-03 12:00 +0200"},
        {"0 0 12 ? * MONL", SPRING_MS, "2026-02-23 12:00 +0100"},
        {"0 0 12 ? * 5#2", SPRING_MS, "2026-03-13 12:00 +0100"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        hf_timetable *timetable;
        char          text[32];
        assert_status(HF_OK, hf_timetable_new(&timetable, cases[i].cron, BERLIN, NULL, NULL));
        hf__timetable_format(timetable, hf_timetable_latest(timetable, cases[i].at_ms), text, sizeof text);
        assert_string_equal(text, cases[i].latest);
        hf_timetable_free(timetable);
    }
}

static void invalid_fields_name_their_fault(void **state)
{
    static const char *const cases[][2] = {
        {"", "lacks the minute"},
        {"0 3 * *", "lacks the day of the week"},
        {"0 0 3 * * ? *", "leave out the year"},
        {"60 0 3 * * *", "invalid second"},
        {"0 0 3 W * ?", "1W to 31W"},
        {"0 0 3 ? * 5#6", "fri#5"},
        {"0 0 3 1 * 5#2", "never fires"},
        {"TZ=UTC 0 3 * * *", "time zone"},
        {"0 24 * * *", "invalid hour"},
        {"0 3 0 * *", "invalid day of"},
        {"0 3 * * sat-sun", "Sunday at its end as 7"},
        {"0 22-5 * * *", "must rise"},
        {"0 3 L * *", "six fields"},
        {"*/0 * * * *", "1 or more"},
        {"0, 3 * * *", "invalid minute"},
        {"0 3 * * monday", "sun to sat"},
        {"0 3 30 feb *", "such a day"},
        {"99999999999 3 * * *", "invalid minute"},
        {"@reboot", "names no times"},
    };

    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        hf_timetable *timetable;
        hf_error      err;
        assert_status(HF_EINVALID, hf_timetable_new(&timetable, cases[i][0], "UTC", NULL, &err));
        assert_null(timetable);
        if (strstr(err.text, cases[i][1]) == NULL)
            fail_msg("%s: %s", cases[i][0], err.text);
    }
}

static void nothing_counts_before_the_first_date(void **state)
{
    hf_timetable *timetable;

    (void)state;
    assert_status(HF_OK, hf_timetable_new(&timetable, "* * * * *", BERLIN, "2026-03-29T03:00", NULL));
    assert_int_equal(hf_timetable_latest(timetable, SPRING_MS - 1), 0);
    assert_int_equal(hf_timetable_latest(timetable, SPRING_MS), SPRING_MS);
    assert_int_equal(hf__timetable_first(timetable, 1, AUTUMN_MS), SPRING_MS);
    assert_int_equal(hf__timetable_first(timetable, 1, SPRING_MS), 0);
    hf_timetable_free(timetable);
    assert_status(HF_EINVALID, hf_timetable_new(&timetable, "@daily", "UTC", "2026-02-30", NULL));
}

static hf_timetable *new_member(const char *cron, const char *zone, hf_timetable *group)
{
    hf_timetable *timetable;

    assert_status(HF_OK, hf_timetable_new(&timetable, cron, zone, NULL, NULL));
    hf_timetable_join(timetable, group);
    return timetable;
}

static void check_group(hf_timetable *const *members, size_t count, int64_t around_ms)
{
    for (int64_t at_ms = around_ms - 1500 * MINUTE_MS; at_ms < around_ms + 1500 * MINUTE_MS; at_ms += 30 * MINUTE_MS) {
        int64_t after_ms = INT64_MAX, before_ms = 0;
        for (size_t i = 0; i < count; i++) {
            int64_t next_ms = hf__cron_next(&members[i]->cron, &members[i]->zone, at_ms);
            int64_t latest_ms = hf_timetable_latest(members[i], at_ms - 1);
            after_ms = MIN(after_ms, next_ms);
            before_ms = MAX(before_ms, latest_ms);
        }
        assert_int_equal(hf__timetables_after(members[0], at_ms), after_ms);
        assert_int_equal(hf__timetables_before(members[count - 1], at_ms), before_ms);
    }
}

static const char *pick(uint32_t *seed, const char *const choices[3])
{
    *seed = *seed * 1664525 + 1013904223;
    return choices[(*seed >> 16) % 3];
}

static void a_group_has_just_the_times_of_its_members(void **state)
{
    static const char *const minutes[] = {"0", "30", "*/20"}, *const hours[] = {"2", "3", "*/7"};
    static const char *const days[] = {"*", "29", "25"}, *const weekdays[] = {"*", "0", "1"};
    static const char *const zones[] = {BERLIN, BERLIN, "UTC"};
    enum { MEMBERS = 8 };

    (void)state;
    for (uint32_t round = 0; round < 40; round++) {
        hf_timetable *members[MEMBERS] = {NULL};
        uint32_t      seed = round;
        for (size_t i = 0; i < MEMBERS; i++) {
            char cron[40];
            snprintf(cron, sizeof cron, "%s %s %s * %s", pick(&seed, minutes), pick(&seed, hours), pick(&seed, days),
                     pick(&seed, weekdays));
            members[i] = new_member(cron, pick(&seed, zones), members[0]);
        }
        check_group(members, MEMBERS, SPRING_MS);
        check_group(members, MEMBERS, AUTUMN_MS);
        hf_timetable_free(members[0]);
        check_group(members + 1, MEMBERS - 1, SPRING_MS);
        for (size_t i = 1; i < MEMBERS; i++)
            hf_timetable_free(members[i]);
    }
}

static void a_line_for_each_minute_is_searched_as_one(void **state)
{
    hf_timetable *members[1440] = {NULL};

    (void)state;
    for (int i = 0; i < 1440; i++) {
        char cron[40];
        snprintf(cron, sizeof cron, "%d %d * * *", i % 60, i / 60);
        members[i] = new_member(cron, "Europe/Berlin", members[0]);
    }
    assert_int_equal(members[0]->of_ring->count, 1);
    for (int i = 0; i < 1440; i++)
        hf_timetable_free(members[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(times_follow_their_dialect),
        cmocka_unit_test(invalid_fields_name_their_fault),
        cmocka_unit_test(nothing_counts_before_the_first_date),
        cmocka_unit_test(a_group_has_just_the_times_of_its_members),
        cmocka_unit_test(a_line_for_each_minute_is_searched_as_one),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

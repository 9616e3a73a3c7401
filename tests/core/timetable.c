/* SPDX-License-Identifier: MIT */
/* Cron expressions, and their times at a change of the clock. The suite cron-times compares many more. */
#include "core/values/timetable.h"

#include <string.h>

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

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(times_follow_their_dialect),
        cmocka_unit_test(invalid_fields_name_their_fault),
        cmocka_unit_test(nothing_counts_before_the_first_date),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

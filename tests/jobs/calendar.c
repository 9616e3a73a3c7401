/* SPDX-License-Identifier: MIT */
/* Periods and time zones. The C library is the reference for offsets. */
#include "jobs/calendar/calendar.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/array.h"
#include "lib/apitest.h"

#define MINUTE_MS INT64_C(60000)

static const char *const zones[] = {
    "Europe/Berlin",    "Europe/Dublin",         "America/New_York",      "America/Santiago", "America/Havana",
    "America/Nuuk",     "Asia/Kathmandu",        "Australia/Lord_Howe",   "Pacific/Apia",     "Africa/Casablanca",
    "Antarctica/Troll", "AAA3BBB,J60/0,J300/25", "<+01>-1<+03>-3,59,300",
};

static int64_t utc_ms(const char *text)
{
    struct tm tm = {0};

    assert_non_null(strptime(text, "%Y-%m-%d %H:%M", &tm));
    return (int64_t)timegm(&tm) * 1000;
}

static hf__calendar *must_calendar(const char *every, const char *zone, int64_t offset_ms)
{
    hf__calendar *calendar;
    hf_error      err;

    assert_status_err(HF_OK, hf__calendar_new(&calendar, every, zone, offset_ms, &err), &err);
    return calendar;
}

static int status_of(const char *every, const char *zone, int64_t offset_ms)
{
    hf__calendar *calendar;
    int           status = hf__calendar_new(&calendar, every, zone, offset_ms, NULL);

    hf__calendar_free(calendar);
    return status;
}

static void known_periods(void **state)
{
    (void)state;
    static const struct {
        const char *every, *zone;
        int         offset_minutes;
        const char *at, *label, *start;
        int         minutes;
    } cases[] = {
        {"day", "Europe/Berlin", 0, "2026-03-29 12:00", "2026-03-29", "2026-03-28 23:00", 23 * 60},
        {"24h", "Europe/Berlin", 0, "2026-10-25 22:59", "2026-10-25", "2026-10-24 22:00", 25 * 60},
        {"day", "Europe/Berlin", 0, "2100-03-28 12:00", "2100-03-28", "2100-03-27 23:00", 23 * 60},
        {"day", "Europe/Berlin", 150, "2026-03-29 01:00", "2026-03-29", "2026-03-29 01:00", 23 * 60 + 30},
        {"day", "Europe/Berlin", 150, "2026-10-25 01:10", "2026-10-25", "2026-10-25 00:30", 25 * 60},
        {"day", "America/Sao_Paulo", 0, "2018-11-04 03:00", "2018-11-04", "2018-11-04 03:00", 23 * 60},
        {"day", "Pacific/Apia", 0, "2011-12-30 10:00", "2011-12-31", "2011-12-30 10:00", 24 * 60},
        {"day", "-0800", -60, "2026-01-01 07:00", "2026-01-01", "2026-01-01 07:00", 24 * 60},
        {"6h", "Europe/Berlin", 0, "2026-10-25 04:59", "2026-10-25T00:00", "2026-10-24 22:00", 7 * 60},
        {"hour", "Europe/Berlin", 0, "2026-10-25 00:30", "2026-10-25T00:00Z", "2026-10-25 00:00", 60},
        {"hour", "Europe/Berlin", 0, "2026-10-25 01:30", "2026-10-25T01:00Z", "2026-10-25 01:00", 60},
        {"hour", "+05:30", 0, "2026-01-01 01:00", "2026-01-01T00:30Z", "2026-01-01 00:30", 60},
        {"week", "UTC", 0, "2027-01-03 23:59", "2026-W53", "2026-12-28 00:00", 7 * 24 * 60},
        {"week", "UTC", 0, "2025-12-29 00:00", "2026-W01", "2025-12-29 00:00", 7 * 24 * 60},
        {"month", "Asia/Tokyo", 0, "2028-01-31 15:00", "2028-02", "2028-01-31 15:00", 29 * 24 * 60},
        {"4s", NULL, 0, "2026-01-01 00:00", "2026-01-01T00:00:00Z", "2026-01-01 00:00", 0},
        {"0.5", NULL, 0, "2026-01-01 00:00", "2026-01-01T00:00:00.000Z", "2026-01-01 00:00", 0},
    };

    for (size_t i = 0; i < COUNT(cases); i++) {
        hf__calendar *calendar = must_calendar(cases[i].every, cases[i].zone, cases[i].offset_minutes * MINUTE_MS);
        hf__period    period = hf__calendar_period(calendar, utc_ms(cases[i].at));
        assert_string_equal(period.label, cases[i].label);
        assert_int_equal(period.start_ms, utc_ms(cases[i].start));
        assert_int_equal((period.end_ms - period.start_ms) / MINUTE_MS, cases[i].minutes);
        hf__calendar_free(calendar);
    }
}

static void spellings_of_a_length_share_their_marks(void **state)
{
    (void)state;
    static const char *const cases[][2] = {
        {"Daily", "day"}, {"86400", "day"},      {"7d", "week"},    {"1 month", "month"}, {"1h30m", "90m"},
        {"1.5h", "90m"},  {"15 minutes", "15m"}, {"60s", "minute"}, {".25s", "250ms"},
    };

    for (size_t i = 0; i < COUNT(cases); i++) {
        hf__calendar *calendar = must_calendar(cases[i][0], "utc", 0);
        assert_string_equal(calendar->every, cases[i][1]);
        hf__calendar_free(calendar);
    }
}

static void bad_terms_are_refused(void **state)
{
    (void)state;
    static const char *const lengths[] = {"",
                                          "0",
                                          "-1h",
                                          "99ms",
                                          "361d",
                                          "1M",
                                          "1h30",
                                          "3 months",
                                          "1e3",
                                          "0.1005s",
                                          "99999999999999999999w",
                                          "99999999999000ms"};
    static const char *const names[] = {"", "Europe", "Europe/Berlim", "UTC+2", "+25", "zone.tab"};

    for (size_t i = 0; i < COUNT(lengths); i++)
        assert_status(HF_EINVALID, status_of(lengths[i], "UTC", 0));
    for (size_t i = 0; i < COUNT(names); i++)
        assert_status(HF_EINVALID, status_of("minute", names[i], 0));
    assert_status(HF_EINVALID, status_of("minute", NULL, MINUTE_MS));
    assert_status(HF_EINVALID, status_of("minute", NULL, INT64_MIN));
    setenv("TZ", "Europe/Berlim", 1);
    assert_status(HF_EINVALID, status_of("day", NULL, 0));
}

static void a_cut_zone_file_is_refused(void **state)
{
    (void)state;
    char    bytes[8192], path[64];
    FILE   *whole = fopen("/usr/share/zoneinfo/Europe/Berlin", "r"), *cut = tmpfile();
    ssize_t len;

    assert_true(whole != NULL && cut != NULL);
    len = write(fileno(cut), bytes, fread(bytes, 1, sizeof bytes, whole));
    snprintf(path, sizeof path, "/proc/self/fd/%d", fileno(cut));
    assert_status(HF_OK, status_of("day", path, 0));
    while (len-- > 0) {
        assert_int_equal(ftruncate(fileno(cut), len), 0);
        assert_status(HF_EINVALID, status_of("day", path, 0));
    }
    fclose(whole);
    fclose(cut);
}

static void check_offset(const hf__zone *zone, int64_t at_ms)
{
    struct tm tm;

    localtime_r(&(time_t){at_ms / 1000}, &tm);
    assert_int_equal(hf__zone_local_ms(zone, at_ms) - at_ms, tm.tm_gmtoff * 1000);
}

static void check_year(const hf__calendar *calendar, const char *from)
{
    hf__period period = hf__calendar_period(calendar, utc_ms(from)), next;

    for (int64_t until_ms = period.end_ms + MINUTE_MS * 60 * 24 * 366; period.end_ms < until_ms; period = next) {
        next = hf__calendar_period(calendar, period.end_ms);
        assert_int_equal(next.start_ms, period.end_ms);
        assert_int_equal(next.end_ms, period.next_end_ms);
        assert_true(strcmp(next.label, period.label) > 0);
        for (int64_t at_ms = period.start_ms; at_ms < period.end_ms; at_ms += 60 * MINUTE_MS) {
            check_offset(&calendar->zone, at_ms - 1);
            check_offset(&calendar->zone, at_ms);
        }
    }
}

/* A zone's file lists the changes of 2011, and gives only a rule for 2040. */
static void days_of_the_local_zone_leave_no_gap(void **state)
{
    (void)state;
    for (size_t i = 0; i < COUNT(zones); i++) {
        setenv("TZ", zones[i], 1);
        tzset();
        hf__calendar *calendar = must_calendar("day", NULL, 0);
        check_year(calendar, "2011-01-01 00:00");
        check_year(calendar, "2040-01-01 00:00");
        hf__calendar_free(calendar);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(known_periods),
        cmocka_unit_test(spellings_of_a_length_share_their_marks),
        cmocka_unit_test(bad_terms_are_refused),
        cmocka_unit_test(a_cut_zone_file_is_refused),
        cmocka_unit_test(days_of_the_local_zone_leave_no_gap),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

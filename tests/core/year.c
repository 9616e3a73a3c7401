/* SPDX-License-Identifier: MIT */
/*
 * A year of a daily job on three hosts in Berlin, with the real core and the memory store on a virtual clock. Some runs
 * take 14 or 30 hours, and some fail. The C library says which day it is. `make faults T=year` prints the table.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "api/open.h"
#include "base/time/clock.h"
#include "lib/apitest.h"

#define NEW_YEAR_S INT64_C(1798758000) /* 2027-01-01 00:00 in Berlin */
#define HOUR_S 3600
#define DAYS 365
#define HOSTS 3
#define CALLS 12

typedef struct schedule {
    const char *title;
    int         minute;        /* of the day */
    bool        central;       /* one trigger starts all hosts; otherwise each host's own clock does */
    int         skew_s[HOSTS]; /* falling */
    bool        by_keep;       /* the control: a mark that is kept for 12 hours */
} schedule;

typedef struct call {
    hf_lock *lock; /* NULL: unused */
    int      host, day;
    char     date[16];
    int64_t  ends_s; /* 0: not running */
} call;

static struct {
    const schedule *schedule;
    hf_client      *clients[HOSTS];
    call            calls[CALLS];
    int64_t         now_s;
    int             host; /* whose clock is read */
    int             active, running, overlaps, failures;
    int             runs[DAYS], successes[DAYS];
} year;

static int64_t true_us(void)
{
    return year.now_s * HF_US_PER_S;
}

static int64_t host_us(void)
{
    return (year.now_s + year.schedule->skew_s[year.host]) * HF_US_PER_S;
}

static void end_call(call *c)
{
    hf_free(c->lock);
    *c = (call){0};
    year.active--;
}

static void on_acquired(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    call     *c = arg;
    hf_period period;

    (void)grant;
    if (!year.schedule->by_keep) {
        assert_status(HF_OK, hf_once_period(lock, &period));
        assert_string_equal(period.label, c->date);
    }
    if (status == HF_DONE) {
        end_call(c);
        return;
    }
    assert_status_err(HF_OK, status, err);
    year.overlaps += year.running++;
    c->ends_s = year.now_s + (c->day % 42 == 1 ? 30 * HOUR_S : c->day % 14 == 8 ? 14 * HOUR_S : 300);
}

static void begin_call(const struct tm *local)
{
    const hf_once_options *once = year.schedule->by_keep ? HF_ONCE_OPTIONS(.keep_ms = 12 * HOUR_S * 1000)
                                                         : HF_ONCE_OPTIONS(.every = "day", .tries = 2);
    call                  *c = year.calls;

    assert_true(year.active++ < CALLS);
    while (c->lock != NULL)
        c++;
    *c = (call){.host = year.host, .day = local->tm_yday};
    strftime(c->date, sizeof c->date, "%Y-%m-%d", local);
    assert_status(HF_OK, hf_once(&c->lock, year.clients[c->host], year.schedule->title, once, NULL, NULL));
    assert_status(HF_OK, hf_acquire_start(c->lock, 48 * HOUR_S * 1000, on_acquired, c));
}

static void end_run(call *c)
{
    bool fails = year.runs[c->day]++ == 0 && c->day % 14 == 5;

    assert_status(HF_OK, fails ? hf_release(c->lock, NULL) : hf_complete(c->lock, NULL, 0, NULL));
    year.failures += fails;
    year.successes[c->day] += !fails;
    year.running--;
    end_call(c);
}

static void step_host(void)
{
    for (call *c = year.calls; c < year.calls + CALLS; c++)
        if (c->host == year.host && c->ends_s != 0 && c->ends_s <= year.now_s)
            end_run(c);
    hf__client_step(year.clients[year.host]);
}

/* A line fires whenever the clock passes its time: after a skipped hour, and twice in a repeated one. */
static void run_year(const schedule *s)
{
    bool was_past = false;
    int  last_day = -1;

    for (int64_t at_s = NEW_YEAR_S + s->minute % 15 * 60; at_s < NEW_YEAR_S + (DAYS + 3) * 24 * HOUR_S; at_s += 900) {
        struct tm local;
        localtime_r(&(time_t){at_s}, &local);
        bool past = local.tm_hour * 60 + local.tm_min >= s->minute;
        bool fires = past && (!was_past || local.tm_yday != last_day) && local.tm_year == 2027 - 1900;
        was_past = past;
        last_day = local.tm_yday;
        for (int host = 0; host < HOSTS && (fires || year.active > 0); host++) {
            year.host = host;
            year.now_s = s->central ? at_s : at_s - s->skew_s[host];
            if (fires)
                begin_call(&local);
            step_host();
        }
    }
}

static void simulate(const schedule *s)
{
    int successes = 0, skipped = 0, doubled = 0;

    memset(&year, 0, sizeof year);
    year.schedule = s;
    for (int i = 0; i < HOSTS; i++)
        assert_status(HF_OK, hf__client_open(&year.clients[i],
                                             "memory:", HF_CLIENT_OPTIONS(.watchdog_ms = HOUR_S * 1000), true, NULL));
    run_year(s);
    for (int day = 0; day < DAYS; day++) {
        successes += year.successes[day];
        skipped += year.successes[day] == 0;
        doubled += year.successes[day] > 1;
    }
    printf("%-43s %d successes, %d days skipped, %d doubled, %d overlaps, %d failed runs\n", s->title, successes,
           skipped, doubled, year.overlaps, year.failures);
    assert_int_equal(doubled + year.overlaps + year.active, 0);
    assert_true(s->by_keep ? skipped > 0 : successes == DAYS);
    for (int i = 0; i < HOSTS; i++)
        must_close(year.clients[i]);
}

static void each_day_has_one_success(void **state)
{
    (void)state;
    static const hf__clock clock = {true_us, host_us};
    static const schedule  schedules[] = {
        {"cron at 00:00, clocks 3 min apart", 0, false, {90, 0, -90}, false},
        {"cron at 01:30, near midnight in UTC", 90, false, {90, 0, -90}, false},
        {"cron at 02:30, skipped once, repeated once", 150, false, {90, 0, -90}, false},
        {"cron at 23:59", 1439, false, {90, 0, -90}, false},
        {"one trigger at 00:00, clocks off by 5 s", 0, true, {5, 0, -5}, false},
        {"control: cron at 00:00 with a keep of 12 h", 0, false, {90, 0, -90}, true},
    };

    setenv("TZ", "Europe/Berlin", 1);
    tzset();
    hf__clock_replace(&clock);
    for (size_t i = 0; i < sizeof schedules / sizeof schedules[0]; i++)
        simulate(&schedules[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_day_has_one_success),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

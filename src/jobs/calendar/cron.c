/* SPDX-License-Identifier: MIT */
/* See cron.h. Times count in seconds from 1970, and a search goes in the direction of its `step`, 1 or -1. */
#include "jobs/calendar/cron.h"

#include <stdlib.h>
#include <sys/param.h>

#include "base/time/date.h"

#define NONE (-1)
#define HOUR_S 3600
#define SEARCH_DAYS INT64_C(15000) /* February 29 falls on each day of the week within 40 years */

enum { SUNDAY, MONDAY, FRIDAY = 5, SATURDAY };

/* ------------------------------------------------------------------ on the clock ------------------------------ */

/* A Saturday moves to Friday, and a Sunday to Monday. Neither leaves its month: the 1st moves to the 3rd instead, and
 * a Sunday at the month's end drops out, as it does in Spring. */
static bool is_nearest_workday(uint64_t wanted, int day, int weekday, int days_left)
{
    if (weekday == SATURDAY || weekday == SUNDAY)
        return false;
    if (hf__cron_has(wanted, 0) && days_left <= (weekday == FRIDAY ? 2 : 0))
        return true;
    if (weekday == FRIDAY && days_left > 0 && hf__cron_has(wanted, day + 1))
        return true;
    if (weekday == MONDAY && ((day > 1 && hf__cron_has(wanted, day - 1)) || (day == 3 && hf__cron_has(wanted, 1))))
        return true;
    return hf__cron_has(wanted, day);
}

static bool matches_day(const hf__cron *cron, int64_t day)
{
    hf__date date = hf__date_of(day);
    int      weekday = hf__weekday(day), week = (date.day + 6) / 7;
    int      days_left = (int)(hf__first_day(date.year, date.month + 1) - 1 - day);
    bool     by_date = hf__cron_has(cron->days, date.day) || hf__cron_has(cron->days_before_last, days_left) ||
                       is_nearest_workday(cron->workdays, date.day, weekday, days_left);
    bool by_weekday = hf__cron_has(cron->weekdays, weekday) || hf__cron_has(cron->nth_weekdays, 7 * week + weekday) ||
                      (days_left < 7 && hf__cron_has(cron->nth_weekdays, weekday));

    return hf__cron_has(cron->months, date.month) && (cron->either_day ? by_date || by_weekday : by_date && by_weekday);
}

/* Returns the length of the day, hour, minute or second that keeps this time from matching, or 0 if it matches. */
static int64_t mismatch_s(const hf__cron *cron, int64_t local_s)
{
    if (!matches_day(cron, local_s / HF_DAY_S))
        return HF_DAY_S;
    if (!hf__cron_has(cron->hours, local_s / HOUR_S % 24))
        return HOUR_S;
    if (!hf__cron_has(cron->minutes, local_s / 60 % 60))
        return 60;
    return hf__cron_has(cron->seconds, local_s % 60) ? 0 : 1;
}

static bool is_in_reach(int64_t at_s, int64_t from_s)
{
    return at_s >= 0 && llabs(at_s - from_s) < SEARCH_DAYS * HF_DAY_S;
}

/* Returns the nearest matching time, which may be from_s itself, or NONE. */
static int64_t find_on_clock(const hf__cron *cron, int64_t from_s, int step)
{
    for (int64_t at_s = from_s; is_in_reach(at_s, from_s);) {
        int64_t unit_s = mismatch_s(cron, at_s);
        if (unit_s == 0)
            return at_s;
        at_s += (step > 0 ? unit_s : -1) - at_s % unit_s;
    }
    return NONE;
}

bool hf__cron_ever_fires(const hf__cron *cron)
{
    return cron->seconds != 0 && cron->minutes != 0 && cron->hours != 0 && find_on_clock(cron, 0, 1) != NONE;
}

/* The set repeats after `cycle` values at the earliest. */
static int shortest_distance(uint64_t set, int cycle)
{
    int first = __builtin_ctzll(set), last = first, shortest = cycle;

    for (int value = first + 1; value < 60; value++) {
        if (hf__cron_has(set, value)) {
            shortest = MIN(shortest, value - last);
            last = value;
        }
    }
    return MIN(shortest, cycle - (last - first));
}

int64_t hf__cron_shortest_ms(const hf__cron *cron)
{
    int hours = shortest_distance(cron->hours, 24), minutes = shortest_distance(cron->minutes, 60 * hours);

    return INT64_C(1000) * shortest_distance(cron->seconds, 60 * minutes);
}

/* ------------------------------------------------------------------ in a zone --------------------------------- */

static int64_t east_s(const hf__zone *zone, int64_t utc_s)
{
    return hf__zone_local_ms(zone, 1000 * utc_s) / 1000 - utc_s;
}

/* Returns the last instant on the way from from_s to to_s before the clock changes. They are at most a day apart. */
static int64_t until_change(const hf__zone *zone, int64_t from_s, int64_t to_s)
{
    int64_t east = east_s(zone, from_s);

    if (east_s(zone, to_s) == east)
        return to_s;
    while (llabs(to_s - from_s) > 1) {
        int64_t middle_s = from_s + (to_s - from_s) / 2;
        if (east_s(zone, middle_s) == east)
            from_s = middle_s;
        else
            to_s = middle_s;
    }
    return from_s;
}

static bool fires_at(const hf__cron *cron, const hf__zone *zone, int64_t utc_s)
{
    int64_t local_s = utc_s + east_s(zone, utc_s), unchanged_s = utc_s + east_s(zone, utc_s - 1);

    if (cron->fixed_time && unchanged_s < local_s)
        return find_on_clock(cron, local_s, -1) >= unchanged_s;
    if (local_s < 0 || mismatch_s(cron, local_s) != 0)
        return false;
    return !cron->fixed_time || hf__zone_utc_ms(zone, 1000 * local_s) == 1000 * utc_s;
}

/* Returns a further instant, such that none on the way to it fires. It stops on both sides of a change of the clock,
 * unless that is more than a day from the nearest matching time. */
static int64_t advance(const hf__cron *cron, const hf__zone *zone, int64_t from_s, int step)
{
    int64_t local_s = from_s + east_s(zone, from_s), match_s = find_on_clock(cron, MAX(local_s + step, 0), step);
    int64_t distance_s = llabs(match_s - local_s);
    int64_t near_s = from_s + step * MIN(distance_s, HF_DAY_S), reached_s = until_change(zone, from_s, near_s);

    if (match_s == NONE)
        return NONE;
    if (reached_s == near_s && distance_s > 2 * HF_DAY_S)
        return from_s + step * (distance_s - HF_DAY_S);
    return reached_s != from_s ? reached_s : from_s + step;
}

static int64_t find_ms(const hf__cron *cron, const hf__zone *zone, int64_t from_s, int step)
{
    for (int64_t at_s = from_s; is_in_reach(at_s, from_s); at_s = advance(cron, zone, at_s, step))
        if (fires_at(cron, zone, at_s))
            return 1000 * at_s;
    return 0;
}

int64_t hf__cron_latest(const hf__cron *cron, const hf__zone *zone, int64_t utc_ms)
{
    return find_ms(cron, zone, utc_ms / 1000, -1);
}

int64_t hf__cron_next(const hf__cron *cron, const hf__zone *zone, int64_t utc_ms)
{
    return find_ms(cron, zone, MAX(utc_ms, 0) / 1000 + 1, 1);
}

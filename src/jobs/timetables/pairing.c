/* SPDX-License-Identifier: MIT */
/*
 * A strict timetable has no retries. For the others, this file must guess.
 *
 * Several scheduled times in one period are often meant as retries. Three patterns show that they are not: many other
 * periods have only one time, a day has just as many times as periods, or the job names its own times and the second
 * comes long after the first. The Spring starter looks for the first two as well.
 *
 * Each pattern deserves a note. An alarm needs more, because a further line may list retries at any time and on any
 * days, and because one line may add a retry to only some times of the job's expression.
 */
#include "jobs/timetables/pairing.h"

#include <stddef.h>
#include <stdlib.h>

#include "jobs/calendar/cron_period.h"
#include "jobs/timetables/timetable.h"
#include "jobs/values/job.h"

#define DAY_MS INT64_C(86400000)
#define PERIODS 64     /* so many are looked at */
#define RETRY_TIMES 4  /* a period with so many times has retries */
#define SINGLE_SHARE 4 /* "many" is one in four, which a change of the clock or the edge of a weekend does not reach */

typedef struct pair {
    const hf__period   *known;
    const hf_timetable *timetable;
    bool                has_no_retries;
    bool                may_retry_late; /* a second call long after the first deserves a note, but no alarm */
} pair;

/* Moves the period's boundaries to where they are for a call. Returns false if the record is damaged. */
static bool period_of_call(const pair *p, int64_t at_ms, hf__period *period)
{
    int64_t tolerance_ms = hf__job_tolerance_ms(p->known);
    bool    found = hf__calendar_extend(period, p->known, &p->timetable->zone, at_ms + tolerance_ms);

    period->start_ms -= tolerance_ms;
    period->end_ms -= tolerance_ms;
    return found;
}

static int64_t time_after(const pair *p, int64_t at_ms)
{
    return hf__timetables_after(p->timetable, at_ms);
}

/* Counts up to `most`. To skip a time that the clock merely repeats is no loss, so that one is left out. */
static int count_times(const pair *p, int64_t from_ms, int64_t until_ms, int most)
{
    int64_t latest_ms = 0;
    int     count = 0;

    for (int64_t at_ms = time_after(p, from_ms - 1); at_ms != 0 && at_ms < until_ms && count < most;
         at_ms = time_after(p, at_ms)) {
        int64_t clock_ms = hf__zone_local_ms(&p->timetable->zone, at_ms);
        if (clock_ms > latest_ms) {
            latest_ms = clock_ms;
            count++;
        }
    }
    return count;
}

static bool has_a_period_for_each_time(const pair *p, const hf__period *period)
{
    int64_t length_ms = period->end_ms - period->start_ms;

    return length_ms >= DAY_MS / PERIODS && DAY_MS % length_ms == 0 &&
           count_times(p, period->start_ms, period->start_ms + DAY_MS, PERIODS + 1) == DAY_MS / length_ms;
}

static bool is_retry(const pair *p, const hf__period *shared, int64_t second_ms)
{
    if (hf__every_is_cron(shared->every))
        return p->may_retry_late || second_ms - shared->start_ms < (shared->end_ms - shared->start_ms) / 4;
    return !has_a_period_for_each_time(p, shared);
}

/* Returns a scheduled time that is skipped although it is no retry, or 0. */
static int64_t find_skipped(const pair *p, int64_t at_ms)
{
    hf__period period, shared = {0};
    int        singles = 0;

    for (int i = 0; i < PERIODS && at_ms != 0 && period_of_call(p, at_ms, &period); i++) {
        int count = count_times(p, period.start_ms, period.end_ms, RETRY_TIMES);
        if (count > 1 && p->has_no_retries)
            return time_after(p, time_after(p, period.start_ms - 1));
        if (count == RETRY_TIMES)
            return 0;
        if (count > 1 && shared.end_ms == 0)
            shared = period;
        singles += count == 1;
        at_ms = time_after(p, period.end_ms - 1);
    }
    if (shared.end_ms == 0)
        return 0;
    at_ms = time_after(p, time_after(p, shared.start_ms - 1));
    return singles < PERIODS / SINGLE_SHARE && is_retry(p, &shared, at_ms) ? 0 : at_ms;
}

/* Returns a time of the job's own expression for which the timetable has neither that time nor retries, or 0. */
static int64_t find_unlisted(const pair *p, int64_t at_ms)
{
    hf__period period;

    for (int i = 0; i < PERIODS && period_of_call(p, at_ms, &period); i++) {
        if (time_after(p, period.start_ms - 1) > period.scheduled_ms &&
            count_times(p, period.start_ms, period.end_ms, 2) < 2)
            return period.scheduled_ms;
        at_ms = period.end_ms;
    }
    return 0;
}

static bool has_same_schedule(const pair *p)
{
    const hf_timetable *timetable = p->timetable;
    hf__period          period = hf__cron_period(&timetable->cron, &timetable->zone, 0, p->known->scheduled_ms);

    return timetable->next == timetable && strcmp(period.code, p->known->code) == 0;
}

static int times_per_day(const hf__cron *cron)
{
    return __builtin_popcountll(cron->hours) * __builtin_popcountll(cron->minutes) *
           __builtin_popcountll(cron->seconds);
}

/* A wrong zone or an edit moves the times of the job's expression, whereas retries add to them. */
static bool is_moved(const pair *p, int64_t at_ms)
{
    const hf__cron   *listed = &p->timetable->cron;
    hf__cron_schedule own;

    if (p->timetable->next != p->timetable || !hf__cron_decode(&own, p->known->code))
        return false;
    if (memcmp(listed, &own.cron, offsetof(hf__cron, either_day)) == 0)
        return true;
    return times_per_day(listed) <= times_per_day(&own.cron) && find_unlisted(p, at_ms) != 0;
}

static pair pair_at(const hf__period *known, const hf_timetable *timetable, int64_t at_ms)
{
    pair p = {.known = known, .timetable = timetable};

    p.has_no_retries = timetable->strict || is_moved(&p, at_ms);
    return p;
}

/* Whether the lines have no more times than the job's expression, and leave one of its periods without a call. */
static bool are_lines_moved(const pair *p, hf__period period)
{
    hf__cron_schedule own;
    int               per_day = times_per_day(&p->timetable->cron), times = 0, empty = 0;

    if (!hf__cron_decode(&own, p->known->code))
        return false;
    for (const hf_timetable *each = p->timetable->next; each != p->timetable; each = each->next)
        per_day += times_per_day(&each->cron);
    for (int i = 0; i < PERIODS && period_of_call(p, period.end_ms, &period); i++) {
        int count = count_times(p, period.start_ms, period.end_ms, RETRY_TIMES);
        times += count;
        empty += count == 0;
    }
    return empty > 0 && (per_day <= times_per_day(&own.cron) || abs(times - PERIODS) <= 1);
}

/* For a time that shares its period, and that find_skipped() takes for no retry. */
static bool may_still_be_retry(const pair *p, const hf__period *period, int64_t at_ms)
{
    bool         is_cron = hf__every_is_cron(p->known->every);
    int64_t      first_ms = time_after(p, period->start_ms - 1);
    hf_timetable line = *p->timetable;
    pair         alone = {.known = p->known, .timetable = &line, .may_retry_late = true};

    line.next = &line;
    if (p->has_no_retries || (is_cron ? are_lines_moved(p, *period) : has_a_period_for_each_time(p, period)))
        return false;
    if (!hf__timetables_have(&line, first_ms))
        return true;
    if (is_cron && at_ms - first_ms < period->shortest_ms / 2 && find_unlisted(p, at_ms) == 0)
        return true;
    return find_skipped(&alone, at_ms) == 0;
}

/* As in count_times(), a time that the clock merely repeats needs no success of its own. */
enum hf__time_fit hf__job_fit_time(const hf__period *known, const hf_timetable *timetable, int64_t at_ms)
{
    pair       p = {.known = known, .timetable = timetable};
    hf__period period;
    int64_t    first_ms;

    if (!period_of_call(&p, at_ms, &period) || period.scheduled_ms >= at_ms)
        return HF__TIME_FITS;
    p = pair_at(known, timetable, at_ms);
    first_ms = time_after(&p, period.start_ms - 1);
    if (first_ms == at_ms) {
        bool is_retried = !p.has_no_retries && time_after(&p, at_ms) < period.end_ms;
        bool needs_own_run = timetable->strict || (hf__every_is_cron(known->every) && !is_retried);
        return needs_own_run ? HF__TIME_SHIFTED : HF__TIME_FITS;
    }
    if (hf__zone_local_ms(&timetable->zone, at_ms) <= hf__zone_local_ms(&timetable->zone, first_ms))
        return HF__TIME_FITS;
    p.may_retry_late = timetable->next == timetable;
    if (find_skipped(&p, at_ms) == 0)
        return HF__TIME_FITS;
    return may_still_be_retry(&p, &period, at_ms) ? HF__TIME_UNCLEAR : HF__TIME_SHARES;
}

bool hf__job_has_many_retries(const hf__period *known, const hf_timetable *timetable, int64_t at_ms)
{
    pair       p = pair_at(known, timetable, at_ms);
    hf__period period;

    return !p.has_no_retries && timetable->next == timetable && period_of_call(&p, at_ms, &period) &&
           count_times(&p, period.start_ms, period.end_ms, RETRY_TIMES) == RETRY_TIMES;
}

void hf__job_pair(const hf__period *known, const hf_timetable *timetable, hf_due *due)
{
    pair    p = pair_at(known, timetable, due->scheduled_ms);
    bool    is_cron = hf__every_is_cron(known->every);
    int64_t at_ms;

    if (is_cron && has_same_schedule(&p))
        return;
    if ((at_ms = find_skipped(&p, due->scheduled_ms)) != 0)
        due->pairing = HF_PAIRING_SKIPPED;
    else if (is_cron && (at_ms = find_unlisted(&p, due->scheduled_ms)) != 0)
        due->pairing = HF_PAIRING_UNLISTED;
    if (at_ms != 0)
        hf__timetable_format(timetable, at_ms, due->unpaired, sizeof due->unpaired);
}

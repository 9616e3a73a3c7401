/* SPDX-License-Identifier: MIT */
/* Clients of all versions must agree on these names, notes and times. */
#include "jobs/values/job.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

#include "base/time/clock.h"
#include "jobs/calendar/cron_format.h"
#include "jobs/calendar/cron_period.h"

#define TOLERANCE_MS 5000
#define TOLERANCE_DIVISOR 10
#define KEEP_PERIODS 100
#define KEEP_MIN_PERIODS 3 /* a success is missed only after two */
#define KEEP_MIN_MS (35 * INT64_C(86400000))
#define CLOCK_CHANGE_MS (2 * INT64_C(3600000)) /* the largest that a zone makes for the summer */
#define DAY_MS INT64_C(86400000)
#define CRON_NOTE "@"
#define GRACE_MIN_MS 60000
#define GRACE_LOCAL_MS (48 * INT64_C(3600000)) /* another host's zone may be 26 hours behind */

static int64_t tolerance_ms(int64_t length_ms)
{
    return MIN(length_ms / TOLERANCE_DIVISOR, TOLERANCE_MS);
}

hf__period hf__job_period(const hf__calendar *calendar, int64_t begun_ms)
{
    int64_t    now_ms = hf__wall_us() / HF_US_PER_MS;
    hf__period period;

    if (begun_ms == 0 || begun_ms > now_ms)
        begun_ms = now_ms;
    period = hf__calendar_period(calendar, begun_ms + tolerance_ms(calendar->length_ms));
    period.boot_ms = now_ms - hf__now_us() / HF_US_PER_MS;
    return period;
}

/* A calendar in UTC has the same labels. */
static bool count_on(hf__period *period, const hf__calendar *utc, const hf__period *known, int64_t at_ms)
{
    int64_t    doubt_ms = hf__calendar_is_local(utc) ? CLOCK_CHANGE_MS : 0;
    hf__period same;

    if (!hf__calendar_find(utc, known->label, &same))
        return false;
    if (known->end_ms <= at_ms && at_ms < known->next_end_ms) {
        *period = hf__calendar_period(utc, same.end_ms);
        return true;
    }
    at_ms += same.start_ms - known->start_ms;
    *period = hf__calendar_period(utc, MAX(at_ms, 0));
    return period->start_ms + doubt_ms <= at_ms && at_ms < period->end_ms - doubt_ms;
}

bool hf__job_infer_period(hf__period *period, const hf__period *known, int64_t begun_ms)
{
    int64_t       at_ms = begun_ms + hf__job_tolerance_ms(known);
    hf__calendar *utc;
    bool          found;

    if (hf__every_is_cron(known->every))
        return hf__calendar_extend(period, known, NULL, at_ms);
    *period = *known;
    if (known->start_ms <= at_ms && at_ms < known->end_ms)
        return true;
    found = hf__calendar_new(&utc, known->every, "+00:00", 0, NULL) == HF_OK && count_on(period, utc, known, at_ms);
    hf__calendar_free(utc);
    return found;
}

int64_t hf__job_tolerance_ms(const hf__period *period)
{
    return tolerance_ms(hf__every_is_cron(period->every) ? period->shortest_ms : period->end_ms - period->start_ms);
}

static bool is_nearer_to_next(const hf__period *ran, const hf__period *wanted)
{
    return ran->end_ms - wanted->start_ms < wanted->start_ms - ran->start_ms;
}

/* A retry of an earlier scheduled time may begin together with the first call for the wanted one. However
 * late it begins, it does not cover a time that has taken the place of its schedule's next one. */
bool hf__job_run_covers(const hf__period *ran, int64_t run_ms, const hf__period *wanted)
{
    bool is_for_earlier_time = hf__every_is_cron(ran->every) && ran->scheduled_ms < wanted->scheduled_ms;

    if (!hf__every_is_cron(wanted->every))
        return wanted->start_ms <= ran->scheduled_ms && ran->scheduled_ms < wanted->end_ms;
    if (is_for_earlier_time && is_nearer_to_next(ran, wanted))
        return false;
    return wanted->scheduled_ms < run_ms + (is_for_earlier_time ? -HF_JOB_ON_TIME_MS : TOLERANCE_MS);
}

static bool have_same_date(const hf__zone *zone, int64_t a_ms, int64_t b_ms)
{
    return hf__zone_local_ms(zone, a_ms) / DAY_MS == hf__zone_local_ms(zone, b_ms) / DAY_MS;
}

/* The wanted time may instead stand for the old schedule's next one, or the new schedule may have both times. */
bool hf__job_was_moved_later(const hf__period *ran, const hf__period *wanted, const hf__zone *zone)
{
    bool stays_in_its_day =
        have_same_date(zone, ran->start_ms, wanted->start_ms) && !have_same_date(zone, wanted->start_ms, ran->end_ms);
    hf__period before;

    return hf__every_is_cron(wanted->every) && ran->start_ms < wanted->start_ms &&
           (!is_nearer_to_next(ran, wanted) || stays_in_its_day) &&
           hf__calendar_extend(&before, wanted, NULL, wanted->start_ms - 1) &&
           before.scheduled_ms < MAX(ran->start_ms, ran->scheduled_ms);
}

/* The clocks are compared at the time of the run, because a zone's rules may have changed since. If two zones part
 * after that time, the first host that runs the job tells the other. */
bool hf__job_zone_differs(const hf__period *ran, const hf__period *wanted, const hf__calendar *calendar)
{
    const hf__cron   *cron = &calendar->cron;
    const hf__zone   *own = &calendar->zone;
    int64_t           at_ms = wanted->scheduled_ms;
    hf__cron_schedule schedule;

    if (!hf__every_is_cron(wanted->every) || !hf__every_is_cron(ran->every) || !hf__cron_decode(&schedule, ran->code))
        return false;
    hf__zone other = {.rule = schedule.rule};
    if (hf__zone_local_ms(&other, ran->scheduled_ms) == hf__zone_local_ms(own, ran->scheduled_ms))
        return false;
    return hf__cron_latest(cron, &other, at_ms) != at_ms ||
           hf__cron_next(cron, &other, at_ms) != hf__cron_next(cron, own, at_ms);
}

/* Zones that are whole periods apart have the same bounds, but give them other labels. */
bool hf__job_bounds_differ(const hf__period *ran, const hf__calendar *calendar)
{
    hf__period own;

    if (hf__every_is_cron(ran->every) || strcmp(ran->every, calendar->every) != 0)
        return false;
    return hf__calendar_find(calendar, ran->label, &own) &&
           (own.start_ms != ran->start_ms || own.end_ms != ran->end_ms);
}

/* An edit of a cron expression may make a period much longer, and its mark must then still be there. */
int64_t hf__job_grace_ms(const hf__calendar *calendar, const hf__period *period)
{
    if (hf__every_is_cron(period->every))
        return MIN(KEEP_PERIODS * (period->end_ms - period->start_ms), GRACE_LOCAL_MS);
    if (hf__calendar_is_local(calendar))
        return GRACE_LOCAL_MS;
    return calendar->length_ms > GRACE_MIN_MS ? calendar->length_ms : GRACE_MIN_MS;
}

int64_t hf__job_mark_expiry_ms(const hf__period *period)
{
    return period->end_ms + hf__job_grace_ms(&(hf__calendar){.length_ms = period->end_ms - period->start_ms}, period);
}

/* The record outlasts the next period, however long a pause that is. A reader tells the record's age from this time,
 * so the writer too uses only what the note has. */
static int64_t cron_record_keep_ms(const hf__period *period)
{
    hf__period noted;
    int64_t    two_periods_ms;

    if (!hf__cron_period_restore(&noted, period->code, period->scheduled_ms))
        return KEEP_MIN_MS;
    two_periods_ms = noted.next_end_ms - noted.start_ms;
    return two_periods_ms + MAX(MIN(KEEP_PERIODS / 2 * two_periods_ms, HF_LEASE_MAX_MS), KEEP_MIN_MS);
}

int64_t hf__job_record_keep_ms(const hf__period *period)
{
    if (hf__every_is_cron(period->every))
        return cron_record_keep_ms(period);
    int64_t length_ms = hf__calendar_length_ms(period->every), ms = MIN(KEEP_PERIODS * length_ms, HF_LEASE_MAX_MS);
    return length_ms > 0 ? MAX(ms, MAX(KEEP_MIN_MS, KEEP_MIN_PERIODS * length_ms)) : 0;
}

/* All cron expressions share their marks. */
static const char *kind_of(const hf__period *period)
{
    return hf__every_is_cron(period->every) ? HF_CRON_EVERY : period->every;
}

void hf__job_describe_schedule(hf_job *job, const hf__period *period)
{
    hf__cron_schedule schedule;

    snprintf(job->every, sizeof job->every, "%s", kind_of(period));
    if (hf__cron_decode(&schedule, period->code))
        hf__cron_format(&schedule.cron, job->cron, sizeof job->cron);
}

void hf__job_describe_period(hf_period *described, const char *job, const hf__period *period)
{
    *described = (hf_period){.start_ms = period->start_ms, .end_ms = period->end_ms};
    snprintf(described->label, sizeof described->label, "%s", period->label);
    snprintf(described->name, sizeof described->name, "%.*s" HF_PERIOD_INFIX "%s-%s", HF_JOB_NAME_MAX, job,
             kind_of(period), period->label);
}

const char *hf__job_record_name(char name[HF_NAME_MAX + 1], const char *job, const char *prefix)
{
    snprintf(name, HF_NAME_MAX + 1, "%s%.*s", prefix, HF_JOB_NAME_MAX, job);
    return name;
}

void hf__job_note_format(char note[HF_JOB_NOTE_SIZE], const hf__period *period)
{
    int64_t clock_ms = period->boot_ms + (period->boot_ms != 0 ? hf__now_us() : hf__wall_us()) / HF_US_PER_MS;

    if (hf__every_is_cron(period->every))
        snprintf(note, HF_JOB_NOTE_SIZE, CRON_NOTE "%s %" PRId64 " %" PRId64, period->code, period->scheduled_ms / 1000,
                 clock_ms);
    else
        snprintf(note, HF_JOB_NOTE_SIZE, "%s %s %" PRId64 " %" PRId64 " %" PRId64 " %" PRId64, period->every,
                 period->label, period->start_ms, period->end_ms, period->next_end_ms, clock_ms);
}

static bool parse_cron_note(hf__period *period, int64_t *clock_ms, const char *note)
{
    char    code[HF_CRON_CODE_SIZE];
    int64_t scheduled_s;

    return sscanf(note, CRON_NOTE "%63s %11" SCNd64 " %15" SCNd64, code, &scheduled_s, clock_ms) == 3 &&
           hf__cron_period_restore(period, code, 1000 * scheduled_s);
}

bool hf__job_note_parse(hf__period *period, int64_t *clock_ms, const char *note)
{
    *period = (hf__period){0};
    *clock_ms = 0;
    if (note[0] == CRON_NOTE[0])
        return parse_cron_note(period, clock_ms, note);
    return sscanf(note, "%15[0-9a-z] %31[0-9QTWZ:.-] %15" SCNd64 " %15" SCNd64 " %15" SCNd64 " %15" SCNd64,
                  period->every, period->label, &period->start_ms, &period->end_ms, &period->next_end_ms,
                  clock_ms) >= 5;
}

void hf__job_note_add_duration(char note[HF_JOB_NOTE_SIZE], int64_t took_ms)
{
    size_t len = strlen(note), room = HF_JOB_NOTE_SIZE - len;

    if (took_ms >= 0 && (size_t)snprintf(note + len, room, " %" PRId64, took_ms) >= room)
        note[len] = '\0';
}

int64_t hf__job_note_duration_ms(const char *note)
{
    int64_t took_ms;
    int     found = note[0] == CRON_NOTE[0] ? sscanf(note, "%*s %*s %*s %15" SCNd64, &took_ms)
                                            : sscanf(note, "%*s %*s %*s %*s %*s %*s %15" SCNd64, &took_ms);

    return found == 1 && took_ms >= 0 ? took_ms : -1;
}

bool hf__has_lost_output(const char *note)
{
    return strncmp(note, HF_LOST_OUTPUT_NOTE, strlen(HF_LOST_OUTPUT_NOTE)) == 0;
}

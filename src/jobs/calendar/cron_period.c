/* SPDX-License-Identifier: MIT */
/* See cron_period.h. Clients of all versions must agree on `every` and on the labels. */
#include "jobs/calendar/cron_period.h"

#include <stdio.h>
#include <strings.h>

#include "base/sha256.h"
#include "base/time/date.h"

#define DAY_MS (1000 * HF_DAY_S)
#define YEAR_MS (364 * DAY_MS)
#define SAMPLE_MS (14 * DAY_MS)

static void set_label(hf__period *period)
{
    hf__date date = hf__date_of(period->scheduled_ms / DAY_MS);
    int      seconds = (int)(period->scheduled_ms % DAY_MS / 1000);
    char     label[80];

    snprintf(label, sizeof label, "%04d-%02d-%02dT%02d:%02d:%02dZ", date.year, date.month, date.day, seconds / 3600,
             seconds / 60 % 60, seconds % 60);
    snprintf(period->label, sizeof period->label, "%.30s", label);
}

/* Dialects that differ only at a change of the clock count as one schedule. */
static void set_every(hf__period *period, hf__cron_schedule schedule)
{
    char          code[HF_CRON_CODE_SIZE];
    unsigned char hash[HF_SHA256_SIZE];

    schedule.cron.fixed_time = false;
    hf__cron_encode(code, schedule);
    hf__sha256(code, strlen(code), hash);
    snprintf(period->every, sizeof period->every, HF_CRON_EVERY "%02x%02x%02x", hash[0], hash[1], hash[2]);
}

static hf__period period_of(const hf__cron_schedule *schedule, const hf__zone *zone, int64_t scheduled_ms)
{
    int64_t    lead_ms = INT64_C(1000) * schedule->lead_s, next_ms = hf__cron_next(&schedule->cron, zone, scheduled_ms);
    hf__period period = {.start_ms = scheduled_ms - lead_ms,
                         .end_ms = next_ms - lead_ms,
                         .next_end_ms = hf__cron_next(&schedule->cron, zone, next_ms) - lead_ms,
                         .scheduled_ms = scheduled_ms,
                         .shortest_ms = hf__cron_shortest_ms(&schedule->cron)};

    set_label(&period);
    set_every(&period, *schedule);
    hf__cron_encode(period.code, *schedule);
    return period;
}

static bool clocks_agree(const hf__zone *zone, const hf__zone_rule *rule, int64_t utc_ms)
{
    return hf__zone_local_ms(zone, utc_ms) == hf__zone_local_ms(&(hf__zone){.rule = *rule}, utc_ms);
}

/* Whether a reader of the schedule's code gets the zone's clock for a year before and after an instant. */
static bool code_has_zone(hf__cron_schedule schedule, const hf__zone *zone, int64_t utc_ms)
{
    char code[HF_CRON_CODE_SIZE];

    hf__cron_encode(code, schedule);
    if (!hf__cron_decode(&schedule, code))
        return false;
    for (int64_t at_ms = utc_ms - YEAR_MS; at_ms <= utc_ms + YEAR_MS; at_ms += SAMPLE_MS)
        if (!clocks_agree(zone, &schedule.rule, at_ms))
            return false;
    return true;
}

hf__period hf__cron_period(const hf__cron *cron, const hf__zone *zone, int lead_s, int64_t utc_ms)
{
    hf__cron_schedule schedule = {.cron = *cron, .lead_s = lead_s, .rule = zone->rule};
    int64_t           scheduled_ms = hf__cron_latest(cron, zone, utc_ms + INT64_C(1000) * lead_s);
    int               east_s = (int)((hf__zone_local_ms(zone, scheduled_ms) - scheduled_ms) / 1000);

    schedule.rough = !code_has_zone(schedule, zone, scheduled_ms);
    if (schedule.rough)
        schedule.rule = (hf__zone_rule){.standard_s = east_s, .summer_s = east_s};
    return period_of(&schedule, zone, scheduled_ms);
}

bool hf__cron_period_restore(hf__period *period, const char *code, int64_t scheduled_ms)
{
    hf__cron_schedule schedule;

    if (scheduled_ms < 0 || !hf__cron_decode(&schedule, code))
        return false;
    *period = period_of(&schedule, &(hf__zone){.rule = schedule.rule}, scheduled_ms);
    return period->start_ms < period->end_ms && period->end_ms < period->next_end_ms;
}

bool hf__cron_period_extend(hf__period *period, const hf__period *known, const hf__zone *guess, int64_t utc_ms)
{
    hf__cron_schedule schedule;
    hf__zone          zone = {0};

    if (!hf__cron_decode(&schedule, known->code))
        return false;
    zone.rule = schedule.rule;
    if (schedule.rough && guess != NULL && clocks_agree(guess, &schedule.rule, known->scheduled_ms))
        zone = *guess;
    *period =
        period_of(&schedule, &zone, hf__cron_latest(&schedule.cron, &zone, utc_ms + INT64_C(1000) * schedule.lead_s));
    return period->end_ms > utc_ms;
}

/* ------------------------------------------------------------------ labels ------------------------------------ */

/* Reads a number of exactly `digits` digits after one of the separators, if any are given. */
static bool read_part(const char **at, const char *separators, int digits, int most, int *value)
{
    if (separators[0] != '\0' && (**at == '\0' || strchr(separators, *(*at)++) == NULL))
        return false;
    for (*value = 0; digits > 0 && **at >= '0' && **at <= '9'; digits--)
        *value = *value * 10 + (*(*at)++ - '0');
    return digits == 0 && *value <= most;
}

/* Reads "2026-03-29T14:30", with or without seconds. Returns 0 for anything else. */
static int64_t read_clock_ms(const char **at)
{
    hf__date date;
    int      hour, minute, second = 0;
    int64_t  clock_s;

    if (!read_part(at, "", 4, 9999, &date.year) || !read_part(at, "-", 2, 12, &date.month) ||
        !read_part(at, "-", 2, 31, &date.day) || !read_part(at, "Tt ", 2, 23, &hour) ||
        !read_part(at, ":", 2, 59, &minute) || (**at == ':' && !read_part(at, ":", 2, 59, &second)) ||
        date.year <= 1970 || date.month == 0)
        return 0;
    clock_s = hf__utc_seconds(date, hour, minute, second);
    return hf__date_of(clock_s / HF_DAY_S).month == date.month ? 1000 * clock_s : 0;
}

int64_t hf__cron_label_ms(const char *label)
{
    return read_clock_ms(&label);
}

static int64_t if_scheduled(const hf__cron *cron, const hf__zone *zone, int64_t utc_ms)
{
    return hf__cron_latest(cron, zone, utc_ms) == utc_ms ? utc_ms : 0;
}

int64_t hf__cron_parse_label(const hf__cron *cron, const hf__zone *zone, const char *label)
{
    int64_t       clock_ms = read_clock_ms(&label), first_ms, again_ms;
    hf__zone_rule given = {0};

    if (clock_ms == 0)
        return 0;
    if (label[0] != '\0') {
        bool has_offset = strcasecmp(label, "Z") == 0 || hf__zone_rule_parse_offset(&given, label + (label[0] == ' '));
        return has_offset ? if_scheduled(cron, zone, clock_ms - INT64_C(1000) * given.standard_s) : 0;
    }
    first_ms = hf__zone_utc_ms(zone, clock_ms);
    again_ms = clock_ms + (clock_ms + DAY_MS) - hf__zone_local_ms(zone, clock_ms + DAY_MS);
    if (!cron->fixed_time && again_ms != first_ms && hf__zone_local_ms(zone, again_ms) == clock_ms)
        return 0;
    return if_scheduled(cron, zone, first_ms);
}

/* SPDX-License-Identifier: MIT */
/* Periods are numbered from 1970. Clients of all versions must agree on `every` and on the labels. */
#include "jobs/calendar/calendar.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/name.h"
#include "base/time/date.h"
#include "base/time/duration.h"
#include "jobs/calendar/cron_period.h"
#include "jobs/calendar/cron_text.h"

#define SECOND_MS INT64_C(1000)
#define MINUTE_MS (60 * SECOND_MS)
#define HOUR_MS (60 * MINUTE_MS)
#define DAY_MS (24 * HOUR_MS)
#define WEEK_MS (7 * DAY_MS)
#define LENGTH_MIN_MS 100
#define LENGTH_MAX_MS (360 * DAY_MS)
#define FIRST_MONDAY_MS (4 * DAY_MS)
#define RUNTIME_ZONE "default:"          /* precedes the zone that a runtime such as the JVM has by default */
#define LAST_LABEL_MS (2000000 * DAY_MS) /* every year up to then has four digits */

static const struct month_unit {
    const char *noun, *adjective;
    int         months, least_days;
} month_units[] = {{"month", "monthly", 1, 28}, {"quarter", "quarterly", 3, 90}, {"year", "yearly", 12, 365}};

/* Parses a duration, or a unit alone such as "hour" or "daily". Returns 0 unless it is whole milliseconds. */
static int64_t duration_ms(const char *text)
{
    char    one[24];
    int64_t ms;

    if (strpbrk(text, "0123456789. ") == NULL && text[0] != '\0') {
        snprintf(one, sizeof one, "1%.20s", text);
        text = one;
    }
    return hf__duration_parse_exact(text, SECOND_MS, &ms) && ms <= LENGTH_MAX_MS ? ms : 0;
}

static const struct month_unit *find_month_unit(const char *text)
{
    if (text[0] == '1')
        text += 1 + (text[1] == ' ');
    for (size_t i = 0; i < sizeof month_units / sizeof month_units[0]; i++)
        if (strcasecmp(text, month_units[i].noun) == 0 || strcasecmp(text, month_units[i].adjective) == 0)
            return &month_units[i];
    return NULL;
}

static void name_length(hf__calendar *calendar)
{
    const hf__time_unit *unit = hf__duration_unit(calendar->length_ms);
    char                 count[24];

    snprintf(count, sizeof count, "%" PRId64, calendar->length_ms / unit->ms);
    if (calendar->length_ms == unit->ms)
        snprintf(calendar->every, sizeof calendar->every, "%s", unit->word);
    else
        snprintf(calendar->every, sizeof calendar->every, "%.11s%.2s", count, unit->symbol);
}

static int set_length(hf__calendar *calendar, const char *every, hf_error *err)
{
    const struct month_unit *unit = find_month_unit(every);
    char                     shown[60];

    if (unit != NULL) {
        calendar->months = unit->months;
        calendar->length_ms = unit->least_days * DAY_MS;
        snprintf(calendar->every, sizeof calendar->every, "%s", unit->noun);
        return HF_OK;
    }
    calendar->length_ms = duration_ms(every);
    if (calendar->length_ms < LENGTH_MIN_MS)
        return hf__fail(err, HF_EINVALID,
                        "invalid period \"%s\"; give minute, hour, day, week, month, quarter, year, a duration from "
                        "100ms to 360d, such as 15m, or a cron expression in quotes, such as '0 3 * * 1-5'",
                        hf__name_show(every, strlen(every), shown, sizeof shown));
    name_length(calendar);
    return HF_OK;
}

static int fail_offset(const hf__calendar *calendar, int64_t offset_ms, hf_error *err)
{
    char days[32];

    snprintf(days, sizeof days, "%" PRId64 " days", calendar->length_ms / DAY_MS);
    return hf__fail(err, HF_EINVALID,
                    "an offset of %" PRId64 " ms is out of range: it must be shorter than the period (%s)", offset_ms,
                    calendar->months > 0 ? days : calendar->every);
}

/* A positive offset would put each call into the period of the time before its own. */
static int check_cron_offset(const hf__calendar *calendar, hf_error *err)
{
    int64_t lead_ms = -MAX(calendar->offset_ms, -DAY_MS);

    if (lead_ms < 0)
        return hf__fail(err, HF_EINVALID, "the periods of a cron expression begin at its own times; remove the offset");
    if (lead_ms % SECOND_MS != 0 || lead_ms > HF_CRON_LEAD_MAX_S * SECOND_MS || lead_ms > calendar->length_ms / 2)
        return hf__fail(err, HF_EINVALID,
                        "with a cron expression, a negative offset is whole seconds, up to an hour and up to half of "
                        "the shortest period");
    return HF_OK;
}

static int set_cron(hf__calendar *calendar, const char *every, const char *zone, hf_error *err)
{
    int status = hf__cron_parse(&calendar->cron, every, err);

    if (status != HF_OK)
        return status;
    memcpy(calendar->every, HF_CRON_EVERY, sizeof HF_CRON_EVERY);
    calendar->length_ms = hf__cron_shortest_ms(&calendar->cron);
    if ((status = check_cron_offset(calendar, err)) != HF_OK ||
        (status = hf__zone_load_for_job(&calendar->zone, zone, err)) != HF_OK)
        return status;
    return hf__cron_check_zone(&calendar->cron, &calendar->zone, err);
}

int hf__calendar_new(hf__calendar **calendar, const char *every, const char *zone, int64_t offset_ms, hf_error *err)
{
    hf__calendar *made = *calendar = calloc(1, sizeof *made);

    if (made == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a calendar");
    made->offset_ms = offset_ms;
    made->zone_is_default = zone == NULL || strncmp(zone, RUNTIME_ZONE, strlen(RUNTIME_ZONE)) == 0;
    if (zone != NULL && made->zone_is_default)
        zone += strlen(RUNTIME_ZONE);
    if (hf__cron_is_meant(every))
        return set_cron(made, every, zone, err);
    if (set_length(made, every, err) != HF_OK)
        return HF_EINVALID;
    if (offset_ms <= -made->length_ms || offset_ms >= made->length_ms)
        return fail_offset(made, offset_ms, err);
    made->zone_is_of_cron = zone == NULL && hf__calendar_is_local(made) && hf__zone_of_cron() != NULL;
    return zone != NULL || hf__calendar_is_local(made) ? hf__zone_load_for_job(&made->zone, zone, err) : HF_OK;
}

void hf__calendar_free(hf__calendar *calendar)
{
    if (calendar != NULL)
        hf__zone_finish(&calendar->zone);
    free(calendar);
}

int64_t hf__calendar_length_ms(const char *every)
{
    hf__calendar calendar = {0};

    return set_length(&calendar, every, NULL) == HF_OK ? calendar.length_ms : 0;
}

/* cron runs an hourly line 25 times on the longest day, but a line with a fixed hour only once. */
bool hf__calendar_is_local(const hf__calendar *calendar)
{
    return calendar->length_ms > HOUR_MS;
}

/* Returns the local time at which a period would begin without the offset. */
static int64_t nominal_ms(const hf__calendar *calendar, int64_t number)
{
    int64_t months = number * calendar->months, years = hf__floor_div(months, 12);

    if (calendar->months > 0)
        return hf__first_day(1970 + (int)years, 1 + (int)(months - 12 * years)) * DAY_MS;
    return number * calendar->length_ms + (calendar->length_ms % WEEK_MS == 0 ? FIRST_MONDAY_MS : 0);
}

static int64_t start_ms(const hf__calendar *calendar, int64_t number)
{
    int64_t local_ms = nominal_ms(calendar, number) + calendar->offset_ms;

    if (hf__calendar_is_local(calendar))
        return hf__zone_utc_ms(&calendar->zone, local_ms);
    return local_ms - calendar->zone.rule.standard_s * SECOND_MS % calendar->length_ms;
}

/* The estimate ignores the zone and the offset. Starts never fall, so a few steps correct it. */
static int64_t number_at(const hf__calendar *calendar, int64_t utc_ms)
{
    hf__date date = hf__date_of(hf__floor_div(utc_ms, DAY_MS));
    int64_t  months = (date.year - 1970) * 12 + date.month - 1;
    int64_t  number = calendar->months > 0 ? months / calendar->months : utc_ms / calendar->length_ms;

    while (start_ms(calendar, number) > utc_ms)
        number--;
    while (start_ms(calendar, number + 1) <= utc_ms)
        number++;
    return number;
}

/* Returns how much of a full time all labels of the calendar need, if one of them stands for `ms`. */
static int label_len(const hf__calendar *calendar, int64_t ms)
{
    if (calendar->months == 12)
        return sizeof "2026" - 1;
    if (calendar->months == 1)
        return sizeof "2026-03" - 1;
    if (calendar->length_ms % DAY_MS == 0)
        return sizeof "2026-03-29" - 1;
    if (calendar->length_ms % MINUTE_MS == 0 && ms % MINUTE_MS == 0)
        return sizeof "2026-03-29T01:15" - 1;
    if (calendar->length_ms % SECOND_MS == 0 && ms % SECOND_MS == 0)
        return sizeof "2026-03-29T01:15:00" - 1;
    return sizeof "2026-03-29T01:15:00.000" - 1;
}

static void label_time(hf__period *period, const hf__calendar *calendar, int64_t ms, const char *suffix)
{
    int64_t  day = hf__floor_div(ms, DAY_MS);
    hf__date date = hf__date_of(day);
    int      of_day_ms = (int)(ms - day * DAY_MS), seconds = of_day_ms / 1000;
    char     full[80];

    snprintf(full, sizeof full, "%04d-%02d-%02dT%02d:%02d:%02d.%03d", date.year, date.month, date.day, seconds / 3600,
             seconds / 60 % 60, seconds % 60, of_day_ms % 1000);
    snprintf(period->label, sizeof period->label, "%.*s%s", label_len(calendar, ms), full, suffix);
}

/* In ISO 8601, a week belongs to the year of its Thursday. */
static void label_week(hf__period *period, int64_t monday_ms)
{
    int64_t thursday = monday_ms / DAY_MS + 3;
    int     year = hf__date_of(thursday).year;

    snprintf(period->label, sizeof period->label, "%04d-W%02d", year, 1 + (int)(thursday - hf__first_day(year, 1)) / 7);
}

static void label_quarter(hf__period *period, int64_t first_ms)
{
    hf__date date = hf__date_of(first_ms / DAY_MS);

    snprintf(period->label, sizeof period->label, "%04d-Q%d", date.year, 1 + date.month / 3);
}

static hf__period period_of(const hf__calendar *calendar, int64_t number)
{
    hf__period period = {.start_ms = start_ms(calendar, number), .end_ms = start_ms(calendar, number + 1)};

    period.next_end_ms = start_ms(calendar, number_at(calendar, period.end_ms) + 1);
    memcpy(period.every, calendar->every, sizeof period.every);
    if (calendar->length_ms == WEEK_MS)
        label_week(&period, nominal_ms(calendar, number));
    else if (calendar->months == 3)
        label_quarter(&period, nominal_ms(calendar, number));
    else if (hf__calendar_is_local(calendar))
        label_time(&period, calendar, nominal_ms(calendar, number), "");
    else
        label_time(&period, calendar, period.start_ms - calendar->offset_ms, "Z");
    return period;
}

hf__period hf__calendar_period(const hf__calendar *calendar, int64_t utc_ms)
{
    if (hf__every_is_cron(calendar->every))
        return hf__cron_period(&calendar->cron, &calendar->zone, (int)(-calendar->offset_ms / SECOND_MS), utc_ms);
    return period_of(calendar, number_at(calendar, utc_ms));
}

/* The labels of a calendar sort by time, so a binary search needs no parser. */
static bool find_number(const hf__calendar *calendar, const char *label, int64_t *number)
{
    int64_t first = 0, last = number_at(calendar, LAST_LABEL_MS);

    while (first <= last) {
        int64_t middle = first + (last - first) / 2;
        int     order = strcasecmp(period_of(calendar, middle).label, label);
        *number = middle;
        if (order == 0)
            return true;
        if (order < 0)
            first = middle + 1;
        else
            last = middle - 1;
    }
    return false;
}

bool hf__calendar_find(const hf__calendar *calendar, const char *label, hf__period *period)
{
    int64_t number = 0;
    bool    found;

    if (hf__every_is_cron(calendar->every)) {
        int64_t scheduled_ms = hf__cron_parse_label(&calendar->cron, &calendar->zone, label);
        *period = hf__calendar_period(calendar, scheduled_ms + calendar->offset_ms);
        return scheduled_ms != 0;
    }
    found = find_number(calendar, label, &number);
    *period = period_of(calendar, number);
    return found;
}

/* The labels of elapsed time depend on a zone's standard time, which is a multiple of a quarter of an hour. */
static bool find_number_in_any_zone(hf__calendar *calendar, const char *label, int64_t *number)
{
    for (int quarters = 0; quarters < 4 * 24; quarters++) {
        calendar->zone.rule.standard_s = calendar->zone.rule.summer_s = quarters * 900;
        if (find_number(calendar, label, number))
            return true;
    }
    return false;
}

/* Sets the offset with which a period begins at this instant. Returns false if no zone could explain that offset. */
static bool anchor(hf__calendar *calendar, int64_t number, int64_t utc_ms)
{
    calendar->offset_ms = 0;
    if (hf__calendar_is_local(calendar))
        calendar->offset_ms = hf__zone_local_ms(&calendar->zone, utc_ms) - nominal_ms(calendar, number);
    else
        calendar->offset_ms = utc_ms - start_ms(calendar, number);
    return llabs(calendar->offset_ms) < 2 * calendar->length_ms + (hf__calendar_is_local(calendar) ? 2 * DAY_MS : 0);
}

/* A change of the clock may have skipped one boundary, so each of the three is tried. */
static bool fit_offset(hf__calendar *calendar, int64_t number, const hf__period *known)
{
    const int64_t boundaries[] = {known->start_ms, known->end_ms, known->next_end_ms};

    for (int i = 0; i < 3 && anchor(calendar, number + i, boundaries[i]); i++) {
        hf__period fitted = period_of(calendar, number);
        if (fitted.start_ms == known->start_ms && fitted.end_ms == known->end_ms &&
            fitted.next_end_ms == known->next_end_ms)
            return true;
    }
    return false;
}

/* The zone is not the calendar's, so the nearest known boundary is the best anchor. */
static bool extend_roughly(hf__period *period, hf__calendar *calendar, int64_t number, const hf__period *known,
                           int64_t utc_ms)
{
    bool earlier = utc_ms < known->start_ms;

    calendar->zone = (hf__zone){0};
    if (!anchor(calendar, earlier ? number : number + 2, earlier ? known->start_ms : known->next_end_ms))
        return false;
    if (earlier || utc_ms >= known->next_end_ms) {
        *period = hf__calendar_period(calendar, utc_ms);
    } else {
        *period = period_of(calendar, number + 1);
        period->start_ms = known->end_ms;
    }
    return true;
}

bool hf__calendar_extend(hf__period *period, const hf__period *known, const hf__zone *zone, int64_t utc_ms)
{
    hf__calendar calendar = {0};
    int64_t      number;

    *period = *known;
    if (hf__every_is_cron(known->every))
        return hf__cron_period_extend(period, known, zone, utc_ms);
    if (known->start_ms <= utc_ms && utc_ms < known->end_ms)
        return true;
    if (set_length(&calendar, known->every, NULL) != HF_OK ||
        !find_number_in_any_zone(&calendar, known->label, &number))
        return false;
    if (zone != NULL && hf__calendar_is_local(&calendar))
        calendar.zone = *zone;
    if (!fit_offset(&calendar, number, known))
        return extend_roughly(period, &calendar, number, known, utc_ms);
    *period = hf__calendar_period(&calendar, utc_ms);
    return true;
}

/* SPDX-License-Identifier: MIT */
/* See cron.h. */
#include "base/time/cron.h"

#include <string.h>
#include <strings.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/name.h"
#include "base/time/date.h"

#define MINUTE_MS INT64_C(60000)
#define DAY_MINUTES 1440
#define DAY_MS (DAY_MINUTES * MINUTE_MS)
#define CHANGE_MINUTES 180 /* a change of the clock reorders only times that are closer than this */
#define NUMBER_MAX 9999
#define BLANKS " \t"

enum { MINUTE, HOUR, DAY, MONTH, WEEKDAY, FIELDS };

typedef struct field {
    const char *noun;
    int         first, last;
    const char *names; /* three letters for each value from the first */
    const char *values;
} field;

static const field fields[FIELDS] = {
    {"minute", 0, 59, "", "0 to 59"},
    {"hour", 0, 23, "", "0 to 23"},
    {"day of the month", 1, 31, "", "1 to 31"},
    {"month", 1, 12, "janfebmaraprmayjunjulaugsepoctnovdec", "1 to 12, or jan to dec"},
    {"day of the week", 0, 7, "sunmontuewedthufrisat", "0 to 7, or sun to sat"},
};

static const struct {
    const char *word, *fields;
} words[] = {
    {"@hourly", "0 * * * *"},  {"@daily", "0 0 * * *"},  {"@midnight", "0 0 * * *"}, {"@weekly", "0 0 * * 0"},
    {"@monthly", "0 0 1 * *"}, {"@yearly", "0 0 1 1 *"}, {"@annually", "0 0 1 1 *"},
};

static bool has(uint64_t set, int64_t value)
{
    return (set >> value & 1) != 0;
}

/* ------------------------------------------------------------------ parsing ----------------------------------- */

/* The readers move *at past what they have read. */
static bool read_char(const char **at, char wanted)
{
    bool found = **at == wanted;

    *at += found;
    return found;
}

static bool read_number(const char **at, int *number)
{
    const char *begin = *at;

    for (*number = 0; **at >= '0' && **at <= '9' && *number <= NUMBER_MAX; ++*at)
        *number = *number * 10 + (**at - '0');
    return *at != begin;
}

static bool read_value(const char **at, const field *f, int *value)
{
    for (size_t i = 0; f->names[i] != '\0'; i += 3) {
        if (strncasecmp(*at, f->names + i, 3) == 0) {
            *at += 3;
            *value = f->first + (int)i / 3;
            return true;
        }
    }
    return read_number(at, value) && *value >= f->first && *value <= f->last;
}

/* Adds one element of a list to the set. Returns false if it is invalid, and may then replace the advice. */
static bool read_range(const char **at, const field *f, uint64_t *set, const char **advice)
{
    int  first = f->first, last = f->last, step = 1;
    bool is_range = read_char(at, '*');

    if (!is_range) {
        if (!read_value(at, f, &first))
            return false;
        last = first;
        is_range = read_char(at, '-');
        if (is_range && !read_value(at, f, &last))
            return false;
    }
    if (last < first) {
        *advice = f == &fields[WEEKDAY] ? "a range must rise, so write Sunday at its end as 7"
                                        : "a range must rise, so divide it, as in 22-23,0-5";
        return false;
    }
    if (read_char(at, '/') && (!is_range || !read_number(at, &step) || step == 0)) {
        *advice = "a step is 1 or more, and follows * or a range, as in */2 or 1-5/2";
        return false;
    }
    for (int value = first; value <= last; value += step)
        *set |= UINT64_C(1) << value;
    return true;
}

static int parse_field(uint64_t *set, const field *f, const char *text, hf_error *err)
{
    size_t      len = strcspn(text, BLANKS);
    const char *at = text, *advice = NULL;
    char        shown[60];
    bool        valid;

    do
        valid = read_range(&at, f, set, &advice);
    while (valid && read_char(&at, ','));
    if (valid && at == text + len)
        return HF_OK;
    hf__name_show(text, len, shown, sizeof shown);
    if (advice != NULL)
        return hf__fail(err, HF_EINVALID, "invalid %s \"%s\"; %s", f->noun, shown, advice);
    return hf__fail(err, HF_EINVALID, "invalid %s \"%s\"; give *, or values and ranges from %s, with commas between",
                    f->noun, shown, f->values);
}

/* Every date falls on each day of the week in some year, and 2000 was a leap year. */
static bool has_a_day(const hf__cron *cron)
{
    for (int month = 1; month <= 12; month++) {
        int64_t days = hf__first_day(2000, month + 1) - hf__first_day(2000, month);
        if (has(cron->months, month) && (cron->days & ((UINT64_C(2) << days) - 1)) != 0)
            return true;
    }
    return cron->either_day;
}

static int parse_fields(hf__cron *cron, const char *text, hf_error *err)
{
    uint64_t *sets[FIELDS] = {&cron->minutes, &cron->hours, &cron->days, &cron->months, &cron->weekdays};
    bool      starred[FIELDS];

    *cron = (hf__cron){0};
    for (int i = 0; i < FIELDS; i++) {
        if (*text == '\0')
            return hf__fail(err, HF_EINVALID, "the schedule lacks the %s; it needs five fields, as in 0 3 * * 1-5",
                            fields[i].noun);
        if (parse_field(sets[i], &fields[i], text, err) != HF_OK)
            return HF_EINVALID;
        starred[i] = *text == '*';
        text += strcspn(text, BLANKS);
        text += strspn(text, BLANKS);
    }
    if (*text != '\0')
        return hf__fail(err, HF_EINVALID, "the schedule has more than five fields; leave out seconds and years");
    cron->weekdays |= cron->weekdays >> 7;
    cron->either_day = !starred[DAY] && !starred[WEEKDAY];
    cron->fixed_time = !starred[MINUTE] && !starred[HOUR];
    return has_a_day(cron) ? HF_OK : hf__fail(err, HF_EINVALID, "none of the schedule's months has such a day");
}

static int parse_word(hf__cron *cron, const char *text, hf_error *err)
{
    char shown[60];

    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
        if (strcasecmp(text, words[i].word) == 0)
            return parse_fields(cron, words[i].fields, err);
    return hf__fail(err, HF_EINVALID,
                    "\"%s\" names no times; give five fields, @hourly, @daily, @weekly, @monthly or @yearly",
                    hf__name_show(text, strlen(text), shown, sizeof shown));
}

int hf__cron_parse(hf__cron *cron, const char *text, hf_error *err)
{
    text += strspn(text, BLANKS);
    return *text == '@' ? parse_word(cron, text, err) : parse_fields(cron, text, err);
}

/* ------------------------------------------------------------------ times ------------------------------------- */

static bool matches_day(const hf__cron *cron, int64_t day)
{
    hf__date date = hf__date_of(day);
    bool     by_date = has(cron->days, date.day), by_weekday = has(cron->weekdays, hf__weekday(day));

    return has(cron->months, date.month) && (cron->either_day ? by_date || by_weekday : by_date && by_weekday);
}

/* Minutes count on the zone's clock, from 1970. Returns the latest one up to `minute` that matches, or -1. */
static int64_t latest_minute(const hf__cron *cron, int64_t minute)
{
    for (int64_t day = hf__floor_div(minute, DAY_MINUTES); day >= 0; day--) {
        if (!matches_day(cron, day))
            continue;
        for (int64_t of_day = MIN(minute - day * DAY_MINUTES, DAY_MINUTES - 1); of_day >= 0; of_day--)
            if (has(cron->hours, of_day / 60) && has(cron->minutes, of_day % 60))
                return day * DAY_MINUTES + of_day;
    }
    return -1;
}

/* Returns the latest start up to limit_ms that a matching time on the clock causes, or 0. */
static int64_t start_ms(const hf__cron *cron, const hf__zone *zone, int64_t local_ms, int64_t limit_ms)
{
    int64_t first_ms = hf__zone_utc_ms(zone, local_ms);
    int64_t second_ms = local_ms + (local_ms + DAY_MS) - hf__zone_local_ms(zone, local_ms + DAY_MS);

    if (!cron->fixed_time && second_ms <= limit_ms && hf__zone_local_ms(zone, second_ms) == local_ms)
        return second_ms;
    return first_ms <= limit_ms && (cron->fixed_time || hf__zone_local_ms(zone, first_ms) == local_ms) ? first_ms : 0;
}

int64_t hf__cron_latest(const hf__cron *cron, const hf__zone *zone, int64_t utc_ms)
{
    int64_t minute = latest_minute(cron, hf__zone_local_ms(zone, utc_ms) / MINUTE_MS + CHANGE_MINUTES);
    int64_t latest_ms = 0, earliest_minute = 0;

    for (; minute >= earliest_minute; minute = latest_minute(cron, minute - 1)) {
        int64_t at_ms = start_ms(cron, zone, minute * MINUTE_MS, utc_ms);
        if (at_ms > latest_ms) {
            latest_ms = at_ms;
            earliest_minute = MAX(minute - CHANGE_MINUTES, 0);
        }
    }
    return latest_ms;
}

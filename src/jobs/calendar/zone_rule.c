/* SPDX-License-Identifier: MIT */
/* Parsing and applying rules, with the extensions of RFC 8536. Each read_ function advances *at. */
#include "jobs/calendar/zone_rule.h"

#include <string.h>

#include "base/time/date.h"

#define HOUR_S 3600

static bool skip(const char **at, char expected)
{
    if (**at != expected)
        return false;
    ++*at;
    return true;
}

static bool read_number(const char **at, int min, int max, int *number)
{
    const char *first = *at;

    for (*number = 0; **at >= '0' && **at <= '9' && *number <= max; ++*at)
        *number = *number * 10 + (**at - '0');
    return *at != first && *number >= min && *number <= max;
}

static bool read_time(const char **at, int max_hours, int *time_s)
{
    bool negative = !skip(at, '+') && skip(at, '-');
    int  hours, minutes = 0, seconds = 0;

    if (!read_number(at, 0, max_hours, &hours) || (skip(at, ':') && !read_number(at, 0, 59, &minutes)) ||
        (skip(at, ':') && !read_number(at, 0, 59, &seconds)))
        return false;
    *time_s = (negative ? -1 : 1) * (hours * HOUR_S + minutes * 60 + seconds);
    return true;
}

/* POSIX counts westward. */
static bool read_offset(const char **at, int *east_s)
{
    if (!read_time(at, 23, east_s))
        return false;
    *east_s = -*east_s;
    return true;
}

static bool read_abbreviation(const char **at)
{
    bool   quoted = skip(at, '<');
    size_t len = quoted ? strcspn(*at, ">") : strspn(*at, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz");

    *at += len;
    return len >= 3 && (!quoted || skip(at, '>'));
}

static bool read_day(const char **at, hf__zone_change *change)
{
    if (**at == 'M' || **at == 'J')
        change->form = *(*at)++;
    if (change->form != 'M')
        return read_number(at, change->form == 'J', 365, &change->day);
    return read_number(at, 1, 12, &change->month) && skip(at, '.') && read_number(at, 1, 5, &change->week) &&
           skip(at, '.') && read_number(at, 0, 6, &change->day);
}

static bool read_change(const char **at, hf__zone_change *change)
{
    change->time_s = 2 * HOUR_S;
    return skip(at, ',') && read_day(at, change) && (!skip(at, '/') || read_time(at, 167, &change->time_s));
}

bool hf__zone_rule_parse(hf__zone_rule *rule, const char *text)
{
    *rule = (hf__zone_rule){0};
    if (!read_abbreviation(&text) || !read_offset(&text, &rule->standard_s))
        return false;
    rule->summer_s = rule->standard_s;
    if (*text == '\0')
        return true;
    rule->summer_s += HOUR_S;
    return read_abbreviation(&text) && (*text == ',' || read_offset(&text, &rule->summer_s)) &&
           read_change(&text, &rule->begin) && read_change(&text, &rule->end) && *text == '\0';
}

bool hf__zone_rule_parse_offset(hf__zone_rule *rule, const char *text)
{
    char with_colon[] = "+hh:mm";

    *rule = (hf__zone_rule){0};
    if (text[0] != '+' && text[0] != '-')
        return false;
    if (strlen(text) == 5 && strchr(text, ':') == NULL) {
        memcpy(with_colon, text, 3);
        memcpy(with_colon + 4, text + 3, 2);
        text = with_colon;
    }
    if (!read_time(&text, 14, &rule->standard_s))
        return false;
    rule->summer_s = rule->standard_s;
    return *text == '\0';
}

static int64_t change_day(const hf__zone_change *change, int year)
{
    int64_t day;

    if (change->form == 'J' && change->day >= 60)
        return hf__first_day(year, 3) + change->day - 60;
    if (change->form != 'M')
        return hf__first_day(year, 1) + change->day - (change->form == 'J');
    day = hf__first_day(year, change->month);
    day += (change->day - hf__weekday(day) + 7) % 7 + 7 * (change->week - 1);
    return day < hf__first_day(year, change->month + 1) ? day : day - 7;
}

/* Returns the change's last occurrence up to utc_s. Its time of day may move it into a neighbouring year. */
static int64_t last_change_s(const hf__zone_change *change, int offset_before_s, int64_t utc_s)
{
    int     year = hf__date_of(hf__floor_div(utc_s, HF_DAY_S)).year + 1;
    int64_t at_s;

    do
        at_s = change_day(change, year--) * HF_DAY_S + change->time_s - offset_before_s;
    while (at_s > utc_s);
    return at_s;
}

int hf__zone_rule_offset_s(const hf__zone_rule *rule, int64_t utc_s)
{
    bool summer = rule->summer_s != rule->standard_s && last_change_s(&rule->begin, rule->standard_s, utc_s) >=
                                                            last_change_s(&rule->end, rule->summer_s, utc_s);

    return summer ? rule->summer_s : rule->standard_s;
}

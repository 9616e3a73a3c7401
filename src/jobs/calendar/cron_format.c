/* SPDX-License-Identifier: MIT */
/* See cron_format.h. It writes Debian's five fields if they can say the same, and otherwise Spring's six. */
#include "jobs/calendar/cron_format.h"

#include <stdio.h>
#include <string.h>

typedef struct writer {
    char  *text;
    size_t size, len;
    bool   in_list;
} writer;

/* What a field may begin with. In Debian's dialect, a star changes the meaning of other fields. */
enum stars { NO_STAR, STAR_ALONE, STAR_AND_STEP };

static void add(writer *w, const char *text)
{
    if (w->len < w->size)
        w->len += (size_t)snprintf(w->text + w->len, w->size - w->len, "%s", text);
}

static void add_number(writer *w, const char *before, int number)
{
    char digits[12];

    snprintf(digits, sizeof digits, "%d", number);
    add(w, before);
    add(w, digits);
}

static void begin_element(writer *w)
{
    if (w->len > 0)
        add(w, w->in_list ? "," : " ");
    w->in_list = true;
}

/* Returns the step with which a star gives this set of two or more values, or 0. */
static int step_of(uint64_t set, int first, int last)
{
    for (int step = 1; step <= last - first; step++) {
        uint64_t stepped = 0;
        for (int value = first; value <= last; value += step)
            stepped |= UINT64_C(1) << value;
        if (stepped == set)
            return step;
    }
    return 0;
}

static void add_ranges(writer *w, uint64_t set, int first, int last)
{
    for (int value = first; value <= last; value++) {
        int from = value;
        if (!hf__cron_has(set, value))
            continue;
        while (hf__cron_has(set, value + 1))
            value++;
        begin_element(w);
        add_number(w, "", from);
        if (value > from)
            add_number(w, "-", value);
    }
}

static void add_field(writer *w, uint64_t set, int first, int last, enum stars stars)
{
    int step = stars != NO_STAR ? step_of(set, first, last) : 0;

    w->in_list = false;
    if (step == 0 || (step > 1 && stars == STAR_ALONE)) {
        add_ranges(w, set, first, last);
        return;
    }
    begin_element(w);
    add(w, "*");
    if (step > 1)
        add_number(w, "/", step);
}

static void add_special_days(writer *w, const hf__cron *cron)
{
    for (int number = 0; number <= 31; number++) {
        if (hf__cron_has(cron->days_before_last, number)) {
            begin_element(w);
            add(w, "L");
            if (number > 0)
                add_number(w, "-", number);
        }
        if (hf__cron_has(cron->workdays, number)) {
            begin_element(w);
            if (number > 0)
                add_number(w, "", number);
            add(w, number > 0 ? "W" : "LW");
        }
    }
}

static void add_special_weekdays(writer *w, const hf__cron *cron)
{
    for (int bit = 0; bit < 6 * 7; bit++) {
        if (!hf__cron_has(cron->nth_weekdays, bit))
            continue;
        begin_element(w);
        add_number(w, "", bit % 7);
        if (bit < 7)
            add(w, "L");
        else
            add_number(w, "#", bit / 7);
    }
}

static bool needs_six_fields(const hf__cron *cron)
{
    bool has_starred_time = step_of(cron->minutes, 0, 59) > 0 || step_of(cron->hours, 0, 23) > 0;
    bool has_starred_day = step_of(cron->days, 1, 31) > 0 || step_of(cron->weekdays, 0, 6) == 1;

    if (cron->seconds != 1 || (cron->days_before_last | cron->workdays | cron->nth_weekdays) != 0)
        return true;
    return !cron->either_day && !(has_starred_day && (has_starred_time || cron->fixed_time));
}

void hf__cron_format(const hf__cron *cron, char *text, size_t size)
{
    writer w = {.text = text, .size = size};

    if (needs_six_fields(cron))
        add_field(&w, cron->seconds, 0, 59, STAR_AND_STEP);
    add_field(&w, cron->minutes, 0, 59, cron->fixed_time ? NO_STAR : STAR_AND_STEP);
    add_field(&w, cron->hours, 0, 23, cron->fixed_time ? NO_STAR : STAR_AND_STEP);
    add_field(&w, cron->days, 1, 31, cron->either_day ? NO_STAR : STAR_AND_STEP);
    add_special_days(&w, cron);
    add_field(&w, cron->months, 1, 12, STAR_ALONE);
    add_field(&w, cron->weekdays, 0, 6, cron->either_day ? NO_STAR : STAR_ALONE);
    add_special_weekdays(&w, cron);
    if (w.len >= size)
        memcpy(text + size - sizeof "...", "...", sizeof "...");
}

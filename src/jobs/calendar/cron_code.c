/* SPDX-License-Identifier: MIT */
/* See cron_code.h. Clients of all versions must agree on these bits, which src/jobs/formats.md lists. */
#include "jobs/calendar/cron_code.h"

#include <stdlib.h>
#include <string.h>

#include "base/base64url.h"
#include "base/time/date.h"

#define BYTES 47
#define QUARTER_S 900

/* The same functions write and read, so the layout is stated once. Each takes a value, and returns what it has read. */
typedef struct bits {
    unsigned char bytes[BYTES];
    int           at;
    bool          writing;
} bits;

static uint64_t pass(bits *b, uint64_t value, int width)
{
    uint64_t read = 0;

    for (int i = 0; i < width; i++, b->at++) {
        if (b->writing)
            b->bytes[b->at / 8] |= (unsigned char)((value >> i & 1) << b->at % 8);
        read |= (uint64_t)(b->bytes[b->at / 8] >> b->at % 8 & 1) << i;
    }
    return read;
}

static int pass_int(bits *b, int value, int width)
{
    return (int)pass(b, (uint64_t)value, width);
}

/* In two's complement. */
static int pass_quarters(bits *b, int seconds, int width)
{
    int sign = 1 << (width - 1);

    return QUARTER_S * ((pass_int(b, seconds / QUARTER_S, width) ^ sign) - sign);
}

static void pass_change(bits *b, hf__zone_change *change)
{
    change->form = 'M';
    change->month = pass_int(b, change->month, 4);
    change->week = pass_int(b, change->week, 3);
    change->day = pass_int(b, change->day, 3);
    change->time_s = pass_quarters(b, change->time_s, 11);
}

/* What is usually zero comes last, because the code leaves out zeros at its end. */
static void pass_schedule(bits *b, hf__cron_schedule *schedule)
{
    hf__cron *cron = &schedule->cron;

    cron->seconds = pass(b, cron->seconds, 60);
    cron->minutes = pass(b, cron->minutes, 60);
    cron->hours = pass(b, cron->hours, 24);
    cron->days = pass(b, cron->days >> 1, 31) << 1;
    cron->months = pass(b, cron->months >> 1, 12) << 1;
    cron->weekdays = pass(b, cron->weekdays, 7);
    cron->either_day = pass(b, cron->either_day, 1);
    cron->fixed_time = pass(b, cron->fixed_time, 1);
    schedule->rough = pass(b, schedule->rough, 1);
    schedule->rule.standard_s = pass_quarters(b, schedule->rule.standard_s, 8);
    schedule->rule.summer_s = pass_quarters(b, schedule->rule.summer_s, 8);
    pass_change(b, &schedule->rule.begin);
    pass_change(b, &schedule->rule.end);
    schedule->lead_s = pass_int(b, schedule->lead_s, 12);
    cron->days_before_last = pass(b, cron->days_before_last, 31);
    cron->workdays = pass(b, cron->workdays, 32);
    cron->nth_weekdays = pass(b, cron->nth_weekdays, 42);
}

void hf__cron_encode(char code[HF_CRON_CODE_SIZE], hf__cron_schedule schedule)
{
    bits   b = {.writing = true};
    size_t len = BYTES;

    pass_schedule(&b, &schedule);
    while (len > 0 && b.bytes[len - 1] == 0)
        len--;
    hf__base64url_encode(code, b.bytes, len);
}

static bool is_change(const hf__zone_change *change)
{
    return change->month >= 1 && change->month <= 12 && change->week >= 1 && change->week <= 5 && change->day <= 6;
}

static bool is_rule(const hf__zone_rule *rule)
{
    return abs(rule->standard_s) < HF_DAY_S && abs(rule->summer_s) < HF_DAY_S &&
           (rule->standard_s == rule->summer_s || (is_change(&rule->begin) && is_change(&rule->end)));
}

bool hf__cron_decode(hf__cron_schedule *schedule, const char *code)
{
    bits   b = {0};
    size_t len = strlen(code);

    *schedule = (hf__cron_schedule){0};
    if (len >= HF_CRON_CODE_SIZE || !hf__base64url_decode(b.bytes, &len, code, len))
        return false;
    pass_schedule(&b, schedule);
    return is_rule(&schedule->rule) && hf__cron_ever_fires(&schedule->cron);
}

/* SPDX-License-Identifier: MIT */
/* See duration.h. strtod() is not used: it depends on the locale and accepts "inf", exponents and hex. */
#include "base/time/duration.h"

#include <stdckdint.h>
#include <string.h>
#include <strings.h>

#include "base/array.h"
#include "base/error.h"

#define BILLION INT64_C(1000000000)
#define MINUTE_MS INT64_C(60000)
#define HOUR_MS (60 * MINUTE_MS)
#define DAY_MS (24 * HOUR_MS)

/* Months and years have no fixed length. */
static const hf__time_unit units[] = {
    {7 * DAY_MS, "w", "week", {"weeks", "weekly"}},
    {DAY_MS, "d", "day", {"days", "daily"}},
    {HOUR_MS, "h", "hour", {"hours", "hourly", "hr", "hrs"}},
    {MINUTE_MS, "m", "minute", {"minutes", "minutely", "min", "mins"}},
    {1000, "s", "second", {"seconds", "sec", "secs"}},
    {1, "ms", "millisecond", {"milliseconds"}},
};

typedef struct number {
    int64_t whole, billionths;
    bool    rest; /* a digit beyond the ninth of the fraction is not 0 */
} number;

typedef struct sum {
    int64_t ms;
    bool    rounded;
} sum;

/* Returns the milliseconds of a unit, or 0. */
typedef int64_t unit_fn(const char *name, size_t len);

const hf__time_unit *hf__duration_unit(int64_t ms)
{
    const hf__time_unit *unit = units;

    while (ms % unit->ms != 0)
        unit++;
    return unit;
}

static bool is_word(const char *text, size_t len, const char *word)
{
    return word != NULL && strlen(word) == len && strncasecmp(text, word, len) == 0;
}

/* "M" could be a minute or a month. */
static int64_t plain_unit(const char *name, size_t len)
{
    for (size_t i = 0; i < COUNT(units); i++) {
        bool found = (name[0] != 'M' && is_word(name, len, units[i].symbol)) || is_word(name, len, units[i].word);
        for (size_t j = 0; j < COUNT(units[i].others); j++)
            found = found || is_word(name, len, units[i].others[j]);
        if (found)
            return units[i].ms;
    }
    return 0;
}

static int64_t iso_date_unit(const char *name, size_t len)
{
    return len == 1 && strchr("WD", *name) != NULL ? plain_unit(name, len) : 0;
}

static int64_t iso_time_unit(const char *name, size_t len)
{
    if (len != 1 || strchr("HMS", *name) == NULL)
        return 0;
    return *name == 'M' ? MINUTE_MS : plain_unit(name, len);
}

static bool is_digit(char c)
{
    return c >= '0' && c <= '9';
}

/* Returns the text after the number, or NULL. */
static const char *read_number(const char *text, number *n)
{
    *n = (number){0, 0, false};
    if (!is_digit(text[text[0] == '.']))
        return NULL;
    for (; is_digit(*text); text++) {
        if (ckd_mul(&n->whole, n->whole, 10) || ckd_add(&n->whole, n->whole, *text - '0'))
            return NULL;
    }
    if (*text != '.')
        return text;
    for (int64_t digit_value = BILLION / 10; is_digit(*++text); digit_value /= 10) {
        n->billionths += (*text - '0') * digit_value;
        n->rest = n->rest || (digit_value == 0 && *text != '0');
    }
    return text;
}

static bool add(sum *total, number n, int64_t unit_ms)
{
    int64_t fraction = (n.billionths + n.rest) * unit_ms; /* at most a billion times the milliseconds of a week */

    if (unit_ms == 0 || n.whole > (INT64_MAX - total->ms) / unit_ms - 2)
        return false;
    total->ms += n.whole * unit_ms + (fraction + BILLION - 1) / BILLION;
    total->rounded = total->rounded || n.rest || fraction % BILLION != 0;
    return true;
}

/* Adds up one or more parts, and returns the text after them, or NULL. Each part needs its unit: "1h30" might mean
 * minutes or seconds. A unit ends at one of `stops`. */
static const char *read_parts(const char *text, unit_fn *unit_ms, const char *stops, sum *total)
{
    do {
        number n;
        if ((text = read_number(text, &n)) == NULL)
            return NULL;
        text += strspn(text, " ");
        size_t len = strcspn(text, stops);
        if (!add(total, n, unit_ms(text, len)))
            return NULL;
        text += len + strspn(text + len, " ");
    } while (is_digit(*text) || *text == '.');
    return text;
}

/* ISO 8601, after the "P": "1W", "T10M", "1DT12H". */
static const char *read_iso(const char *text, sum *total)
{
    if (*text != 'T')
        text = read_parts(text, iso_date_unit, "0123456789T", total);
    return text != NULL && *text == 'T' ? read_parts(text + 1, iso_time_unit, "0123456789", total) : text;
}

static bool parse(const char *text, int64_t bare_ms, sum *total)
{
    number      n;
    const char *end = read_number(text, &n);

    if (end != NULL && end[strspn(end, " ")] == '\0')
        return add(total, n, bare_ms);
    end = *text == 'P' ? read_iso(text + 1, total) : read_parts(text, plain_unit, "0123456789. ", total);
    return end != NULL && *end == '\0';
}

bool hf__duration_parse(const char *text, int64_t bare_ms, int64_t *ms)
{
    sum total = {0, false};

    if (!parse(text, bare_ms, &total))
        return false;
    *ms = total.ms;
    return true;
}

bool hf__duration_parse_exact(const char *text, int64_t bare_ms, int64_t *ms)
{
    sum total = {0, false};

    if (!parse(text, bare_ms, &total) || total.rounded)
        return false;
    *ms = total.ms;
    return true;
}

int hf_parse_duration(const char *text, int64_t *ms, hf_error *err)
{
    if (text == NULL || ms == NULL)
        return hf__fail(err, HF_EINVALID, "hf_parse_duration needs a text and a place for the result");
    if (!hf__duration_parse(text, 1000, ms))
        return hf__fail(err, HF_EINVALID, "invalid duration \"%.60s\"; write it like 10, 250ms, 1h30m or PT10M", text);
    return HF_OK;
}

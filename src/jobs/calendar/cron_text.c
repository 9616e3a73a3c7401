/* SPDX-License-Identifier: MIT */
/* See cron_text.h. The form of an expression decides its dialect, before any field is read. */
#include "jobs/calendar/cron_text.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "base/error.h"
#include "base/name.h"
#include "base/time/clock.h"

#define NUMBER_MAX 9999
#define BLANKS " \t"
#define BIT(value) (UINT64_C(1) << (value))

enum dialect { DEBIAN, KUBERNETES, SPRING };
enum { SECOND, MINUTE, HOUR, DAY, MONTH, WEEKDAY, FIELDS };

static const struct {
    const char *noun;
    int         first, last;
    const char *names; /* three letters for each value from the first */
    const char *values;
} fields[FIELDS] = {
    {"second", 0, 59, "", "0 to 59"},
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

typedef struct parser {
    hf__cron    *cron;
    enum dialect dialect;
    int          field;
    const char  *at;           /* the readers move it past what they have read */
    const char  *advice;       /* for a fault that has a better one than the field's values */
    bool         wild[FIELDS]; /* the dialect takes the field for unrestricted */
} parser;

/* ------------------------------------------------------------------ one element of a list --------------------- */

static bool refuse(parser *p, const char *advice)
{
    p->advice = advice;
    return false;
}

/* Takes a letter in either case. */
static bool read_char(parser *p, char wanted)
{
    bool found = toupper((unsigned char)*p->at) == wanted;

    p->at += found;
    return found;
}

static bool read_number(parser *p, int least, int most, int *number)
{
    const char *begin = p->at;

    for (*number = 0; *p->at >= '0' && *p->at <= '9' && *number <= NUMBER_MAX; p->at++)
        *number = *number * 10 + (*p->at - '0');
    return p->at != begin && *number >= least && *number <= most;
}

/* Spring's week runs from Monday to Sunday, which shows in a range that ends with "sun", and in steps. */
static bool in_springs_week(const parser *p)
{
    return p->dialect == SPRING && p->field == WEEKDAY;
}

static bool read_value(parser *p, int *value)
{
    const char *names = fields[p->field].names;

    for (int i = 0; names[i] != '\0'; i += 3) {
        if (strncasecmp(p->at, names + i, 3) == 0) {
            p->at += 3;
            *value = i == 0 && in_springs_week(p) ? 7 : fields[p->field].first + i / 3;
            return true;
        }
    }
    return read_number(p, fields[p->field].first, fields[p->field].last, value);
}

/* Reads a value or a range. A value before a step stands for the range from it to the field's end. */
static bool read_bounds(parser *p, int *first, int *last)
{
    if (!read_value(p, first))
        return false;
    if (!read_char(p, '-')) {
        if (*p->at != '/' || *first > *last)
            *last = *first;
        return true;
    }
    if (!read_value(p, last))
        return false;
    if (in_springs_week(p) && *last != 7)
        *first %= 7;
    return *first <= *last || refuse(p, p->field == WEEKDAY ? "a range must rise, so write Sunday at its end as 7"
                                                            : "a range must rise, so divide it, as in 22-23,0-5");
}

static bool read_range(parser *p, uint64_t *set)
{
    bool takes_question_mark = p->dialect == KUBERNETES || p->field == DAY || p->field == WEEKDAY;
    bool is_star = read_char(p, '*') || (takes_question_mark && read_char(p, '?'));
    int  first = in_springs_week(p) ? 1 : fields[p->field].first, step = 1;
    int  last = p->dialect == KUBERNETES && p->field == WEEKDAY ? 6 : fields[p->field].last;

    if (!is_star && !read_bounds(p, &first, &last))
        return false;
    if (read_char(p, '/') && !read_number(p, 1, INT32_MAX, &step))
        return refuse(p, "a step is 1 or more, as in */2 or 1-5/2");
    if (p->dialect == KUBERNETES && is_star && step == 1)
        p->wild[p->field] = true;
    for (int value = first; value <= last; value += step)
        *set |= BIT(p->field == WEEKDAY ? value % 7 : value);
    return true;
}

static bool read_special_day(parser *p)
{
    int  number = 0;
    bool is_last = read_char(p, 'L');

    p->advice = "give L for the last day, L-1 to L-30 for one before it, and LW or 1W to 31W for a workday";
    if (!is_last && !read_value(p, &number))
        return false;
    if (read_char(p, 'W')) {
        p->cron->workdays |= BIT(number);
        return true;
    }
    if (!is_last || (read_char(p, '-') && !read_number(p, 1, 30, &number)))
        return false;
    p->cron->days_before_last |= BIT(number);
    return true;
}

static bool read_special_weekday(parser *p)
{
    int weekday, week = 0;

    p->advice = "write the month's last Friday as 5L or friL, and its first to fifth as fri#1 to fri#5";
    if (!read_value(p, &weekday) || !(read_char(p, 'L') || (read_char(p, '#') && read_number(p, 1, 5, &week))))
        return false;
    p->cron->nth_weekdays |= BIT(7 * week + weekday % 7);
    return true;
}

static bool read_element(parser *p, uint64_t *set)
{
    const char *special = p->field == DAY ? "LlWw" : "Ll#";

    p->advice = NULL;
    if ((p->field != DAY && p->field != WEEKDAY) || strcspn(p->at, special) >= strcspn(p->at, BLANKS ","))
        return read_range(p, set);
    if (p->dialect != SPRING)
        return refuse(p, "L, W and # need Spring's six fields, so put the second first, as in 0 0 3 L * *");
    return p->field == DAY ? read_special_day(p) : read_special_weekday(p);
}

/* ------------------------------------------------------------------ the expression ---------------------------- */

static int fail_field(const parser *p, const char *text, hf_error *err)
{
    const char *noun = fields[p->field].noun;
    const char *form = p->dialect == SPRING ? " (six fields begin with the second)" : "";
    char        shown[60];

    hf__name_show(text, strcspn(text, BLANKS), shown, sizeof shown);
    if (p->advice != NULL)
        return hf__fail(err, HF_EINVALID, "invalid %s \"%s\"%s; %s", noun, shown, form, p->advice);
    return hf__fail(err, HF_EINVALID, "invalid %s \"%s\"%s; give *, or values and ranges from %s, with commas between",
                    noun, shown, form, fields[p->field].values);
}

static int parse_field(parser *p, uint64_t *set, hf_error *err)
{
    const char *text = p->at + strspn(p->at, BLANKS);
    bool        valid;

    p->at = text;
    p->wild[p->field] = p->dialect == DEBIAN && *text == '*';
    do
        valid = read_element(p, set);
    while (valid && read_char(p, ','));
    return valid && p->at == text + strcspn(text, BLANKS) ? HF_OK : fail_field(p, text, err);
}

static int count_fields(const char *text)
{
    int count = 0;

    for (text += strspn(text, BLANKS); *text != '\0'; text += strspn(text, BLANKS)) {
        text += strcspn(text, BLANKS);
        count++;
    }
    return count;
}

/* Debian's cron refuses a question mark, and a step that follows a single value. */
static enum dialect dialect_of(const char *text)
{
    bool in_range = false;

    if (count_fields(text) == FIELDS)
        return SPRING;
    for (; *text != '\0'; text++) {
        if (*text == '?' || (*text == '/' && !in_range))
            return KUBERNETES;
        if (strchr(BLANKS ",*-", *text) != NULL)
            in_range = *text == '*' || *text == '-';
    }
    return DEBIAN;
}

/* As in "Mon..Fri 03:00" or "*-*-01". A length of time may have a colon too, but begins with a digit. */
static bool is_of_systemd(const char *text)
{
    bool has_time = strchr(text, ':') != NULL && !isdigit((unsigned char)text[strspn(text, BLANKS)]);

    return has_time || strstr(text, "*-") != NULL || strstr(text, "OnCalendar") != NULL;
}

static int check_form(const char *text, hf_error *err)
{
    int count = count_fields(text);

    if (strstr(text, "TZ=") != NULL)
        return hf__fail(err, HF_EINVALID, "the schedule contains a time zone; give the zone separately");
    if (count < FIELDS - 1 && (is_of_systemd(text) || strchr(text, ':') != NULL))
        return hf__fail(err, HF_EINVALID,
                        "the schedule has the form of systemd's OnCalendar; write it as a cron expression, such as '30 "
                        "3 * * 1-5' for 'Mon..Fri 03:30'");
    if (count < FIELDS - 1)
        return hf__fail(err, HF_EINVALID, "the schedule lacks the %s; it needs five fields, as in 0 3 * * 1-5",
                        fields[MINUTE + count].noun);
    if (count > FIELDS)
        return hf__fail(err, HF_EINVALID,
                        "the schedule has more than six fields; if it is Quartz's, leave out the year, and write the "
                        "days of the week as names, because Quartz numbers them differently");
    return HF_OK;
}

static int parse_fields(hf__cron *cron, const char *text, hf_error *err)
{
    uint64_t *sets[] = {&cron->seconds, &cron->minutes, &cron->hours, &cron->days, &cron->months, &cron->weekdays};
    parser    p = {.cron = cron, .dialect = dialect_of(text), .at = text};

    if (check_form(text, err) != HF_OK)
        return HF_EINVALID;
    *cron = (hf__cron){.seconds = p.dialect == SPRING ? 0 : BIT(0)};
    for (p.field = p.dialect == SPRING ? SECOND : MINUTE; p.field < FIELDS; p.field++)
        if (parse_field(&p, sets[p.field], err) != HF_OK)
            return HF_EINVALID;
    cron->either_day = p.dialect != SPRING && !p.wild[DAY] && !p.wild[WEEKDAY];
    cron->fixed_time = p.dialect == DEBIAN && !p.wild[MINUTE] && !p.wild[HOUR];
    if (!hf__cron_ever_fires(cron))
        return hf__fail(err, HF_EINVALID, "the schedule never fires, because none of its months has such a day");
    return HF_OK;
}

static int parse_word(hf__cron *cron, const char *text, hf_error *err)
{
    char shown[60];

    for (size_t i = 0; i < sizeof words / sizeof words[0]; i++)
        if (strcasecmp(text, words[i].word) == 0)
            return parse_fields(cron, words[i].fields, err);
    return hf__fail(err, HF_EINVALID,
                    "\"%s\" names no times; give five or six fields, @hourly, @daily, @weekly, @monthly or @yearly",
                    hf__name_show(text, strlen(text), shown, sizeof shown));
}

int hf__cron_parse(hf__cron *cron, const char *text, hf_error *err)
{
    text += strspn(text, BLANKS);
    return *text == '@' ? parse_word(cron, text, err) : parse_fields(cron, text, err);
}

int hf__cron_check_zone(const hf__cron *cron, const hf__zone *zone, hf_error *err)
{
    if (hf__cron_next(cron, zone, hf__wall_us() / HF_US_PER_MS) != 0)
        return HF_OK;
    return hf__fail(err, HF_EINVALID, "the schedule never fires, because the change to summer time skips its times");
}

/* In a length of time such as "1 day 2 hours 30 minutes", a unit follows the first number. */
bool hf__cron_is_meant(const char *text)
{
    const char *after_first = text + strspn(text, BLANKS);

    after_first += strspn(after_first, "0123456789,-/");
    after_first += strspn(after_first, BLANKS);
    return strpbrk(text, "@*?") != NULL || is_of_systemd(text) ||
           (count_fields(text) > 2 && isdigit((unsigned char)*after_first));
}

/* SPDX-License-Identifier: MIT */
/* See schedule.h. The library parses the times, the zone and the date. */
#include "common/schedule.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/unicode.h"
#include "common/hash.h"
#include "common/text.h"

#define LINE_SIZE_MAX 4096
#define FIELDS_MIN 5
#define FIELDS_MAX 7               /* with Quartz's year, for which the library has a message */
#define WORDS_MAX (FIELDS_MAX + 7) /* one more than the longest line has */
#define ENTRY_SIZE_MIN 8           /* bytes; no line with a job is shorter */
#define BLANKS " \t"
#define NO_BREAK_SPACE "\xc2\xa0"
#define EXAMPLE "0 3 * * 1-5  2h  nightly/report"

struct parser {
    struct schedule *schedule;
    hf_error        *err;
    int              line;
    char             zone[LINE_SIZE_MAX + 1]; /* empty: the host's */
    bool             has_cron_tz, strict;
    int              unused_setting_line; /* of a setting that no job has followed yet, or 0 */

    /* Hash tables with the first entry of each job, and of each job with the same times. They stay half empty. */
    struct schedule_entry **by_job, **by_times;
    size_t                  slots;
};

__attribute__((format(printf, 2, 3))) static int fail(struct parser *parser, const char *format, ...)
{
    va_list args;

    *parser->err = (hf_error){.status = HF_EINVALID};
    va_start(args, format);
    vsnprintf(parser->err->text, sizeof(parser->err->text), format, args);
    va_end(args);
    return HF_EINVALID;
}

static int fail_memory(struct parser *parser)
{
    *parser->err = (hf_error){.status = HF_EEXHAUSTED, .text = "out of memory"};
    return HF_EEXHAUSTED;
}

static int fail_word(struct parser *parser, const char *problem, const char *word, const char *advice)
{
    char *shown = text_escape(word, strnlen(word, 40));
    int   status = shown != NULL ? fail(parser, "%s \"%s\"; %s", problem, shown, advice) : fail_memory(parser);

    free(shown);
    return status;
}

/* An invisible character would make a job unknown, although its name looks right. */
static int check_characters(struct parser *parser, const char *word)
{
    if (strstr(word, NO_BREAK_SPACE) != NULL)
        return fail(parser, "the line has a no-break space; replace it with a plain one");
    if (!text_is_json_safe(word, strlen(word)) || !text_is_printable(word, strlen(word)))
        return fail_word(parser, "an invisible character, or one that is not UTF-8, is in", word,
                         "remove it, or save the file as UTF-8");
    return HF_OK;
}

/* Divides the text in place. Quotes keep a word together, and a word that begins with # starts a comment. */
static int split(struct parser *parser, char *text, char *words[WORDS_MAX], int *count)
{
    for (*count = 0; *count < WORDS_MAX; ++*count) {
        text += strspn(text, BLANKS);
        if (*text == '\0' || *text == '#')
            break;
        bool  quoted = *text == '"' || *text == '\'';
        char *end = quoted ? strchr(text + 1, *text) : text + strcspn(text, BLANKS);
        if (end == NULL)
            return fail(parser, "a quote is not closed");
        words[*count] = text + quoted;
        text = end + (*end != '\0');
        *end = '\0';
        if (check_characters(parser, words[*count]) != HF_OK)
            return parser->err->status;
    }
    return HF_OK;
}

static bool is_name(const char *text, size_t length, const char *name)
{
    return length == strlen(name) && strncasecmp(text, name, length) == 0;
}

static int parse_strict(struct parser *parser, char *const words[], int count)
{
    if (count != 1 || (strcasecmp(words[0], "yes") != 0 && strcasecmp(words[0], "no") != 0))
        return fail(parser, "STRICT takes yes or no");
    parser->strict = strcasecmp(words[0], "yes") == 0;
    parser->unused_setting_line = parser->line;
    return HF_OK;
}

/* In a crontab that has both, CRON_TZ is for the times and TZ for the commands. */
static int parse_setting(struct parser *parser, char *text)
{
    char         *equals = strchr(text, '='), *words[WORDS_MAX];
    size_t        length = strcspn(text, BLANKS "=");
    bool          is_cron_tz = is_name(text, length, "CRON_TZ"), is_strict = is_name(text, length, "STRICT");
    hf_timetable *trial;
    int           count, status;

    *equals = '\0';
    if ((!is_cron_tz && !is_strict && !is_name(text, length, "TZ")) ||
        text + length + strspn(text + length, BLANKS) != equals)
        return fail_word(parser, "unknown setting", text, "the file has only STRICT, CRON_TZ and TZ");
    if ((status = split(parser, equals + 1, words, &count)) != HF_OK)
        return status;
    if (is_strict)
        return parse_strict(parser, words, count);
    if (count != 1 || words[0][0] == '\0')
        return fail(parser, "the setting takes one time zone, as in CRON_TZ=Europe/Berlin");
    status = hf_timetable_new(&trial, "@daily", words[0], NULL, parser->err);
    hf_timetable_free(trial);
    if (status == HF_OK && (is_cron_tz || !parser->has_cron_tz)) {
        snprintf(parser->zone, sizeof(parser->zone), "%s", words[0]);
        parser->has_cron_tz = is_cron_tz;
        parser->unused_setting_line = parser->line;
    }
    return status;
}

/* A number without a unit is more likely a sixth field of the times than a count of seconds. */
static bool read_duration(const char *word, int64_t *ms)
{
    return word[strspn(word, "0123456789.")] != '\0' && hf_parse_duration(word, ms, NULL) == HF_OK;
}

/* The times end before the time limit. If there is no valid one, the result decides which word gets the blame. */
static int count_fields(char *const words[], int count)
{
    int64_t ms;

    if (words[0][0] == '@' || strpbrk(words[0], BLANKS) != NULL)
        return 1;
    for (int fields = FIELDS_MIN; fields <= FIELDS_MAX && fields < count; fields++)
        if (read_duration(words[fields], &ms))
            return fields;
    if (count > FIELDS_MIN && strpbrk(words[FIELDS_MIN], "*?") != NULL)
        return FIELDS_MIN + 1;
    return FIELDS_MIN + (count > FIELDS_MIN + 2 && isdigit((unsigned char)words[FIELDS_MIN + 1][0]));
}

static int parse_within(struct parser *parser, const char *word, int64_t *within_ms)
{
    if (!read_duration(word, within_ms) || *within_ms == 0 || *within_ms > HF_LEASE_MAX_MS)
        return fail_word(parser, "invalid time limit", word,
                         "after the times, give how long the job may take, up to 366d and with a unit, as in " EXAMPLE);
    return HF_OK;
}

static int parse_misses(struct parser *parser, const char *word, int *misses)
{
    char *end;
    long  number = strtol(word, &end, 10);

    if (!isdigit((unsigned char)word[0]) || *end != '\0' || number > HF_MISSES_MAX || *misses != 0)
        return fail(parser, "\"tolerate\" takes one number up to %d: how many runs in a row may be missed",
                    HF_MISSES_MAX);
    *misses = (int)number;
    return HF_OK;
}

/* Takes the words after the time limit. */
static int parse_job(struct parser *parser, char *const words[], int count, const char **since, int *misses)
{
    int status = HF_OK;

    if (words[0][0] == '\0' || strlen(words[0]) > HF_JOB_NAME_MAX)
        return fail(parser, "a job's name has 1 to %d bytes", HF_JOB_NAME_MAX);
    for (int i = 1; i < count && status == HF_OK; i += 2) {
        if (strcasecmp(words[i], "tolerate") == 0)
            status = parse_misses(parser, i + 1 < count ? words[i + 1] : "", misses);
        else if (strcasecmp(words[i], "since") == 0 && i + 1 < count && *since == NULL)
            *since = words[i + 1];
        else if (strcasecmp(words[i], "since") == 0 || words[i - 1] == *since)
            status = fail(parser, "\"since\" takes one date, such as 2026-03-29 or 2026-03-29T14:30");
        else
            status = fail_word(parser, "the job's name is followed by", words[i],
                               "give one name and no command, and put a name with spaces into quotes; only "
                               "'since DATE' and 'tolerate NUMBER' may follow it");
    }
    return status;
}

/* Enters the entry into one of the hash tables, unless that has an earlier one of its kind. Returns the one there. */
static struct schedule_entry *first_like(struct parser *parser, struct schedule_entry *entry, bool same_times)
{
    struct schedule_entry **table = same_times ? parser->by_times : parser->by_job;
    size_t                  at = (fnv1a(entry->job) + (same_times ? fnv1a(entry->times) : 0)) % parser->slots;

    for (; table[at] != NULL; at = (at + 1) % parser->slots)
        if (strcmp(table[at]->job, entry->job) == 0 && (!same_times || strcmp(table[at]->times, entry->times) == 0))
            return table[at];
    return table[at] = entry;
}

/* Repeated lines share a timetable. The first repetition keeps its own, because the library judges a job with a single
 * timetable by other rules. */
static void join_siblings(struct parser *parser, struct schedule_entry *entry)
{
    struct schedule_entry *first = first_like(parser, entry, false), *equal = first_like(parser, entry, true);

    entry->job_index = first == entry ? parser->schedule->job_count++ : first->job_index;
    entry->borrows_timetable = equal->is_repeated;
    equal->is_repeated = equal != entry;
    if (entry->borrows_timetable) {
        hf_timetable_free(entry->timetable);
        entry->timetable = equal->timetable;
    } else {
        hf_timetable_set_strict(entry->timetable, parser->strict);
        hf_timetable_join(entry->timetable, first->timetable);
    }
}

static int add_entry(struct parser *parser, struct schedule_entry entry, const char *job, const char *times,
                     const char *since)
{
    struct schedule *schedule = parser->schedule;

    if ((entry.job = strdup(job)) == NULL ||
        asprintf(&entry.times, "%s\n%s\n%s\n%d", times, parser->zone, since != NULL ? since : "", parser->strict) < 0) {
        free(entry.job);
        hf_timetable_free(entry.timetable);
        return fail_memory(parser);
    }
    schedule->entries[schedule->count] = entry;
    parser->unused_setting_line = 0;
    join_siblings(parser, &schedule->entries[schedule->count++]);
    return HF_OK;
}

/* Whether a word is the time or the date of "Mon *-*-* 03:00". */
static bool is_of_systemd(const char *word)
{
    return strchr(word, ':') != NULL || strstr(word, "*-") != NULL;
}

static int parse_entry(struct parser *parser, char *const words[], int count)
{
    struct schedule_entry entry = {.line = parser->line};
    int                   fields = count_fields(words, count), status;
    char                  times[LINE_SIZE_MAX + FIELDS_MAX], *end = times;
    const char           *since = NULL;

    if (strcasecmp(words[0], "@every") == 0)
        return fail(parser, "@every counts from its scheduler's start, so it names no times; give a cron expression");
    if (fields > 1 && (is_of_systemd(words[0]) || (count > 1 && is_of_systemd(words[1]))))
        return fail(parser, "the times have the form of systemd's OnCalendar; write a cron expression, as in " EXAMPLE);
    if (count < fields + 2)
        return fail(parser, "the line needs five fields of times, six with seconds, or an @ word, then a time limit "
                            "and a job, with spaces between them, as in " EXAMPLE);
    for (int i = 0; i < fields; i++)
        end = stpcpy(stpcpy(end, i > 0 ? " " : ""), words[i]);
    if ((status = parse_within(parser, words[fields], &entry.within_ms)) != HF_OK ||
        (status = parse_job(parser, words + fields + 1, count - fields - 1, &since, &entry.misses)) != HF_OK)
        return status;
    status =
        hf_timetable_new(&entry.timetable, times, parser->zone[0] != '\0' ? parser->zone : NULL, since, parser->err);
    return status == HF_OK ? add_entry(parser, entry, words[fields + 1], times, since) : status;
}

static int parse_line(struct parser *parser, const char *bytes, size_t length)
{
    char line[LINE_SIZE_MAX + 1], *text = line, *words[WORDS_MAX];
    int  count, status;

    if (memchr(bytes, '\0', length) != NULL)
        return fail(parser, "the file has NUL bytes, as UTF-16 does; save it as UTF-8");
    if (length > LINE_SIZE_MAX)
        return fail(parser, "the line is longer than %d bytes", LINE_SIZE_MAX);
    snprintf(line, sizeof(line), "%.*s", (int)length, bytes);
    text = hf__skip_bom(text); /* also inside files that were joined */
    text += strspn(text, BLANKS);
    if (isalpha((unsigned char)*text) && strchr(text, '=') != NULL)
        return parse_setting(parser, text);
    status = split(parser, text, words, &count);
    return status == HF_OK && count > 0 ? parse_entry(parser, words, count) : status;
}

/* A line ends with LF, CRLF or CR. */
static int parse_lines(struct parser *parser, const char *bytes, size_t length)
{
    int status = HF_OK;

    for (size_t at = 0; at < length && status == HF_OK; at++) {
        size_t begin = at;
        while (at < length && bytes[at] != '\n' && bytes[at] != '\r')
            at++;
        parser->line++;
        if (length > SCHEDULE_SIZE_MAX && at + 1 >= SCHEDULE_SIZE_MAX)
            return fail(parser, "the file is larger than 1 MiB; divide it, and check each part");
        status = parse_line(parser, bytes + begin, at - begin);
        at += at + 1 < length && bytes[at] == '\r' && bytes[at + 1] == '\n';
    }
    return status;
}

static int check_end(struct parser *parser)
{
    if (parser->schedule->count == 0)
        return fail(parser, "the file has no job, so a check would prove nothing; add a line such as " EXAMPLE);
    if (parser->unused_setting_line == 0)
        return HF_OK;
    parser->line = parser->unused_setting_line;
    return fail(parser, "no job follows this setting; put it above the jobs that it is for");
}

int schedule_parse(struct schedule *schedule, const char *bytes, size_t length, int *line, hf_error *err)
{
    size_t        entries_max = length / ENTRY_SIZE_MIN + 1;
    struct parser parser = {.schedule = schedule, .err = err, .slots = 2 * entries_max};

    *schedule = (struct schedule){.entries = calloc(entries_max, sizeof(struct schedule_entry))};
    parser.by_job = calloc(parser.slots, sizeof(struct schedule_entry *));
    parser.by_times = calloc(parser.slots, sizeof(struct schedule_entry *));
    bool has_room = schedule->entries != NULL && parser.by_job != NULL && parser.by_times != NULL;
    int  status = has_room ? parse_lines(&parser, bytes, length) : fail_memory(&parser);
    free(parser.by_job);
    free(parser.by_times);
    if (status == HF_OK)
        status = check_end(&parser);
    *line = parser.line > 0 ? parser.line : 1;
    return status;
}

void schedule_finish(struct schedule *schedule)
{
    for (size_t i = 0; i < schedule->count; i++) {
        free(schedule->entries[i].job);
        free(schedule->entries[i].times);
        if (!schedule->entries[i].borrows_timetable)
            hf_timetable_free(schedule->entries[i].timetable);
    }
    free(schedule->entries);
}

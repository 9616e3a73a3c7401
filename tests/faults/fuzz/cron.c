/* SPDX-License-Identifier: MIT */
/* Arbitrary bytes as a job's `every` with a label on a second line, and as the note of a job's record. */
#include "faults/fuzz/fuzz.h"
#include "jobs/calendar/cron_format.h"
#include "jobs/calendar/cron_text.h"
#include "jobs/values/job.h"

#define BERLIN "CET-1CEST,M3.5.0,M10.5.0/3"
#define SPRING_MS INT64_C(1774746000000) /* the changes of 2026 */
#define AUTUMN_MS INT64_C(1792890000000)

static bool is_same(const hf__period *a, const hf__period *b)
{
    return a->start_ms == b->start_ms && a->end_ms == b->end_ms && a->next_end_ms == b->next_end_ms &&
           strcmp(a->label, b->label) == 0 && strcmp(a->every, b->every) == 0;
}

/* The searches in both directions agree, and a reader of the note gets the writer's periods. */
static void check_period(const hf__calendar *calendar, int64_t at_ms)
{
    hf__period period = hf__calendar_period(calendar, at_ms), next = hf__calendar_period(calendar, period.end_ms);
    hf__period noted, found;
    char       note[HF_JOB_NOTE_SIZE];
    int64_t    clock_ms;

    NEED(period.start_ms <= at_ms && at_ms < period.end_ms);
    NEED(next.start_ms == period.end_ms && next.end_ms == period.next_end_ms && strcmp(period.label, next.label) < 0);
    NEED(hf__calendar_period(calendar, period.end_ms - 1).start_ms == period.start_ms);
    NEED(hf__calendar_find(calendar, period.label, &found) && is_same(&found, &period));
    hf__job_note_format(note, &period);
    NEED(hf__job_note_parse(&noted, &clock_ms, note) && is_same(&noted, &period));
    NEED(hf__calendar_extend(&found, &noted, NULL, period.end_ms) && is_same(&found, &next));
}

static void check_display(const hf__cron *cron)
{
    hf__zone utc = {0};
    hf__cron shown;
    char     text[2000];

    hf__cron_format(cron, text, sizeof text);
    NEED(hf__cron_parse(&shown, text, NULL) == HF_OK);
    NEED(hf__cron_next(&shown, &utc, SPRING_MS) == hf__cron_next(cron, &utc, SPRING_MS));
    NEED(hf__cron_latest(&shown, &utc, AUTUMN_MS) == hf__cron_latest(cron, &utc, AUTUMN_MS));
}

static void check_every(const char *every, const char *label)
{
    hf__calendar *calendar;
    hf__period    named;
    hf_error      err;

    if (hf__calendar_new(&calendar, every, BERLIN, 0, &err) != HF_OK) {
        NEED(err.status == HF_EINVALID && err.text[0] != '\0');
    } else if (hf__every_is_cron(calendar->every)) {
        check_period(calendar, SPRING_MS - 1);
        check_period(calendar, AUTUMN_MS - 1);
        check_display(&calendar->cron);
        NEED(!hf__calendar_find(calendar, label, &named) || named.start_ms < named.end_ms);
    }
    hf__calendar_free(calendar);
}

static void check_note(const char *note)
{
    hf__period noted, period;
    hf_job     job = {0};
    int64_t    clock_ms;

    if (!hf__job_note_parse(&noted, &clock_ms, note) || !hf__every_is_cron(noted.every))
        return;
    hf__job_describe_schedule(&job, &noted);
    NEED(hf__job_record_keep_ms(&noted) > 0);
    if (hf__calendar_extend(&period, &noted, NULL, AUTUMN_MS))
        NEED(period.start_ms <= AUTUMN_MS && AUTUMN_MS < period.end_ms);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = fuzz_text(data, size), *label = text + strcspn(text, "\n");

    if (*label != '\0')
        *label++ = '\0';
    check_every(text, label);
    check_note(text);
    free(text);
    return 0;
}

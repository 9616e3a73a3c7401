/* SPDX-License-Identifier: MIT */
/* Each call is a series of requests, each with its own timeout. After the first failure, the others are not sent. */
#include "core/drivers/job_admin.h"

#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/buffer.h"
#include "base/error.h"
#include "base/time/clock.h"
#include "core/client/call.h"
#include "core/client/client.h"
#include "core/values/job.h"
#include "core/values/job_clock.h"

typedef struct series {
    hf_client *client;
    int64_t    removed;
    int        status;
    hf_error   err;
} series;

typedef struct record {
    hf__period    period;
    hf_mark       mark;
    hf__job_times times;
} record;

/* The names that a scan of marks has selected, each with a NUL. */
typedef struct selection {
    hf__buffer       names;
    const hf_period *after;
} selection;

static bool run(series *s, hf_request *request)
{
    if (s->status == HF_OK)
        s->status = hf__call_admin(s->client, request, &s->err);
    return s->status == HF_OK;
}

static int finish(const series *s, hf_error *err)
{
    if (s->status != HF_OK && err != NULL)
        *err = s->err;
    return s->status;
}

static bool copy_mark(const hf_mark *mark, void *copy)
{
    *(hf_mark *)copy = *mark;
    return false;
}

/* Returns all zero if the name has no mark. */
static hf_mark read_mark(series *s, const char *name)
{
    hf_mark mark = {0};

    run(s, &(hf_request){.verb = HF_VERB_LIST_MARKS, .name = name, .each_mark = copy_mark, .each_arg = &mark});
    return mark;
}

static bool read_record(series *s, const char *job, const char *prefix, record *found)
{
    char    name[HF_NAME_MAX + 1];
    int64_t clock_ms;

    if (strlen(job) > HF_JOB_NAME_MAX)
        return false;
    found->mark = read_mark(s, hf__job_record_name(name, job, prefix));
    if (!hf__job_note_parse(&found->period, &clock_ms, found->mark.holder.note))
        return false;
    found->times = hf__job_times_of(&found->period, clock_ms, &found->mark.holder);
    return true;
}

static bool copy_holder(const hf_entry *entry, void *copy)
{
    if (entry->held)
        memcpy(copy, entry, offsetof(hf_entry, detached)); /* an older store's entry ends there */
    return !entry->held;
}

/* Returns all zero if the name is free. */
static hf_entry read_holder(series *s, const char *name)
{
    hf_entry holder = {0};

    run(s, &(hf_request){.verb = HF_VERB_LIST, .name = name, .each = copy_holder, .each_arg = &holder});
    return holder;
}

static bool select_name(selection *selected, const char *name, size_t len)
{
    return hf__buffer_add(&selected->names, name, len) && hf__buffer_add(&selected->names, "", 1);
}

static void select_marks(series *s, const char *prefix, hf_mark_fn *choose, selection *selected)
{
    hf__scan scan = {.client = s->client, .prefix = prefix, .each_mark = choose, .arg = selected};

    if (s->status == HF_OK)
        s->status = hf__scan_run(&scan, NULL, &s->err);
    if (s->status == HF_OK && selected->names.failed)
        s->status = hf__fail(&s->err, HF_EEXHAUSTED, "out of memory for a list of marks");
}

/* ------------------------------------------------------------------ listing ----------------------------------- */

static bool has_same_length(const record *a, const record *b)
{
    return strcmp(a->period.every, b->period.every) == 0;
}

/* A success under an earlier schedule counts for the period of the new one in which it happened. */
static int64_t due_after_change(series *s, const hf_job *job, const hf__job_times *begun)
{
    int64_t before_ms = begun->start_ms - (begun->end_ms - begun->start_ms);
    bool    has_time = job->success.since_ms >= before_ms || read_holder(s, job->begun.name).held;

    return has_time ? begun->end_ms : begun->start_ms;
}

/* The period's own mark stands in for a record that its writer did not get to. */
static bool read_success(series *s, const hf_job *job, const record *begun, record *done)
{
    bool    recorded = read_record(s, job->name, HF_JOB_DONE, done);
    hf_mark mark;

    if (recorded && has_same_length(done, begun) && done->times.end_ms >= begun->times.end_ms)
        return true;
    mark = read_mark(s, job->begun.name);
    if (mark.done)
        *done = (record){begun->period, mark, begun->times};
    return mark.done || recorded;
}

static void note_skew(hf_job *job, const record *written)
{
    if (written->times.skew_ms == 0)
        return;
    job->skew_ms = written->times.skew_ms;
    snprintf(job->skewed_host, sizeof job->skewed_host, "%s", written->mark.holder.host);
}

/* Returns false to stop. */
static bool report_job(series *s, const char *name, hf_job_fn *each, void *arg)
{
    hf_job job = {.name = name, .name_len = strlen(name)};
    record begun, done;

    if (!read_record(s, name, HF_JOB_BEGUN, &begun))
        return s->status == HF_OK;
    memcpy(job.every, begun.period.every, sizeof job.every);
    hf__job_describe_period(&job.begun, name, &begun.period);
    note_skew(&job, &begun);
    if (read_success(s, &job, &begun, &done)) {
        note_skew(&job, &done);
        hf__job_describe_period(&job.done, name, &done.period);
        job.success = done.mark.holder;
        job.success.note[0] = '\0';
        job.due_ms = has_same_length(&done, &begun) ? done.times.next_end_ms : due_after_change(s, &job, &begun.times);
    } else { /* otherwise a job that fails in every period would never be due */
        job.due_ms = begun.mark.tries > 1 ? begun.times.start_ms : begun.times.end_ms;
    }
    if (job.due_ms > begun.times.start_ms && job.due_ms <= begun.times.end_ms && read_holder(s, job.begun.name).held)
        job.due_ms = begun.times.next_end_ms; /* a run may outlast its period */
    return s->status == HF_OK && each(&job, arg);
}

static bool choose_job(const hf_mark *mark, void *selected)
{
    size_t skipped = strlen(HF_JOB_BEGUN);

    return mark->name_len == skipped || select_name(selected, mark->name + skipped, mark->name_len - skipped);
}

int hf__job_list(hf_client *client, const char *name, hf_job_fn *each, void *arg, hf_error *err)
{
    series    s = {.client = client};
    selection jobs = {0};

    if (name != NULL)
        report_job(&s, name, each, arg);
    else
        select_marks(&s, HF_JOB_BEGUN, choose_job, &jobs);
    for (size_t at = 0; at < jobs.names.len && report_job(&s, jobs.names.bytes + at, each, arg);)
        at += strlen(jobs.names.bytes + at) + 1;
    hf__buffer_finish(&jobs.names);
    return finish(&s, err);
}

/* A store without HF_CAP_PREFIX would pass all its names, so the record decides. An account that may not read it can
 * still see the job's claims. */
static bool may_be_job(series *s, const char *name)
{
    record begun;
    bool   recorded;

    if (strlen(name) > HF_JOB_NAME_MAX || !hf__client_can(s->client, HF_CAP_ONCE))
        return false;
    if (hf__client_can(s->client, HF_CAP_PREFIX))
        return true;
    recorded = read_record(s, name, HF_JOB_BEGUN, &begun);
    return recorded || s->status == HF_EREFUSED;
}

int hf__job_scan_periods(hf__scan *scan, const char *name, hf_error *err)
{
    series   s = {.client = scan->client};
    hf__scan periods = *scan;
    char     prefix[HF_NAME_MAX + 1];

    if (!may_be_job(&s, name))
        return finish(&s, err);
    snprintf(prefix, sizeof prefix, "%s" HF_PERIOD_INFIX, name);
    periods.prefix = prefix;
    return hf__scan_run(&periods, NULL, err);
}

/* ------------------------------------------------------------------ breaking ---------------------------------- */

static int64_t break_name(series *s, const char *name, const char *claim)
{
    hf_request request = {.verb = HF_VERB_BREAK, .name = name, .claim_hex = claim};

    return run(s, &request) ? request.verdict.removed : 0;
}

/* The labels of a calendar have one length, and sort by time. */
static bool choose_later_period(const hf_mark *mark, void *arg)
{
    selection  *selected = arg;
    const char *name = selected->after->name;
    size_t      len = strlen(name);
    bool        later = mark->name_len == len && memcmp(mark->name, name, len) > 0;

    return !later || select_name(selected, mark->name, len);
}

/* Waiters of several periods may run in any order, so the current period may have run before the last run. */
static void break_later_periods(series *s, const hf_period *after)
{
    selection later = {.after = after};
    char      prefix[HF_NAME_MAX + 1];

    snprintf(prefix, sizeof prefix, "%.*s", (int)(strlen(after->name) - strlen(after->label)), after->name);
    select_marks(s, prefix, choose_later_period, &later);
    for (size_t at = 0; at < later.names.len; at += strlen(later.names.bytes + at) + 1)
        s->removed += break_name(s, later.names.bytes + at, NULL);
    hf__buffer_finish(&later.names);
}

/* A run's period goes with its grant of the name. A dead run would otherwise block the period for its lease. */
static bool break_claim(series *s, const char *name, const char *period, const char *claim)
{
    hf_entry of_period = read_holder(s, period);
    hf_entry of_name = read_holder(s, name);
    bool paired = of_period.held && strcasecmp(of_name.claim, claim) == 0 && of_name.holder.pid == of_period.holder.pid;
    int64_t removed = break_name(s, period, paired ? of_period.claim : claim);

    return removed + break_name(s, name, claim) > 0;
}

/* Whether breaking this holder's claim removes as much as breaking the name. */
static bool is_all_of_name(series *s, const char *name, const hf_entry *holder)
{
    return holder->kind == HF_KIND_MUTEX && holder->claim[0] != '\0' && read_mark(s, name).name_len == 0;
}

/* What keeps the next run from beginning is broken last, so that its grants stay (contract 29).
 * A run's two grants count as one. A period that is over and done stays done. */
static void break_job(series *s, const char *name, const char *claim, const hf__period *begun)
{
    bool      over = hf__wall_us() / HF_US_PER_MS >= begun->end_ms;
    hf_period period;
    hf_mark   mark;
    hf_entry  blocker;
    int64_t   of_period, of_name;

    hf__job_describe_period(&period, name, begun);
    if (claim != NULL) {
        s->removed = break_claim(s, name, period.name, claim);
        return;
    }
    mark = read_mark(s, period.name);
    blocker = read_holder(s, period.name).held ? read_holder(s, name) : (hf_entry){0};
    of_name = blocker.held ? 0 : break_name(s, name, NULL);
    of_period = over && mark.done ? 0 : break_name(s, period.name, NULL);
    if (blocker.held)
        of_name = break_name(s, name, is_all_of_name(s, name, &blocker) ? blocker.claim : NULL);
    s->removed = of_name > 0 ? of_name + (of_period > 0 && mark.name_len > 0) : of_period;
    if (over)
        break_later_periods(s, &period);
}

/* Acts only on a job's name plus HF_JOB_INFIX. */
static void forget_job(series *s, const char *name, const char *claim)
{
    size_t len = strlen(name), infix_len = strlen(HF_JOB_INFIX);
    char   job[HF_JOB_NAME_MAX + 1] = "", record_name[HF_NAME_MAX + 1];

    if (len <= infix_len || len - infix_len > HF_JOB_NAME_MAX || strcmp(name + len - infix_len, HF_JOB_INFIX) != 0)
        return;
    memcpy(job, name, len - infix_len);
    s->removed += break_name(s, hf__job_record_name(record_name, job, HF_JOB_BEGUN), claim);
    break_name(s, hf__job_record_name(record_name, job, HF_JOB_DONE), claim);
}

int hf__job_break(hf_client *client, const char *name, const char *claim, int64_t *removed, hf_error *err)
{
    series s = {.client = client};
    record begun;
    bool   is_job = read_record(&s, name, HF_JOB_BEGUN, &begun);

    if (s.status != HF_EUNREACHABLE && s.status != HF_ENOQUORUM)
        s.status = HF_OK; /* an account without access to marks can still break locks */
    if (is_job)
        break_job(&s, name, claim, &begun.period);
    else
        s.removed = break_name(&s, name, claim);
    forget_job(&s, name, claim);
    if (removed != NULL)
        *removed = s.removed;
    return finish(&s, err);
}

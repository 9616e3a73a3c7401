/* SPDX-License-Identifier: MIT */
/* See job_admin.h. */
#include "core/drivers/job_admin.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/buffer.h"
#include "base/error.h"
#include "base/time/clock.h"
#include "core/client/client.h"
#include "core/drivers/series.h"
#include "core/values/history.h"

/* The names that a scan of marks has selected, each with a NUL. */
typedef struct selection {
    hf__buffer       names;
    const hf_period *after;
} selection;

static bool select_name(selection *selected, const char *name, size_t len)
{
    return hf__buffer_add(&selected->names, name, len) && hf__buffer_add(&selected->names, "", 1);
}

static void select_marks(hf__series *s, const char *prefix, hf_mark_fn *choose, selection *selected)
{
    hf__scan scan = {.client = s->client, .prefix = prefix, .each_mark = choose, .arg = selected};

    if (s->status == HF_OK)
        s->status = hf__scan_run(&scan, NULL, &s->err);
    if (s->status == HF_OK && selected->names.failed)
        s->status = hf__fail(&s->err, HF_EEXHAUSTED, "out of memory for a list of marks");
}

/* ------------------------------------------------------------------ listing ----------------------------------- */

/* A store without HF_CAP_PREFIX would pass all its names, so the record decides. An account that may not read it can
 * still see the job's claims. */
static bool may_be_job(hf__series *s, const char *name)
{
    hf__job_record begun;
    bool           recorded;

    if (strlen(name) > HF_JOB_NAME_MAX || !hf__client_can(s->client, HF_CAP_ONCE))
        return false;
    if (hf__client_can(s->client, HF_CAP_PREFIX))
        return true;
    recorded = hf__series_record(s, name, HF_JOB_BEGUN, &begun);
    return recorded || s->status == HF_EREFUSED;
}

int hf__job_scan_periods(hf__scan *scan, const char *name, hf_error *err)
{
    hf__series s = {.client = scan->client};
    hf__scan   periods = *scan;
    char       prefix[HF_NAME_MAX + 1];

    if (!may_be_job(&s, name))
        return hf__series_end(&s, err);
    snprintf(prefix, sizeof prefix, "%s" HF_PERIOD_INFIX, name);
    periods.prefix = prefix;
    return hf__scan_run(&periods, NULL, err);
}

/* ------------------------------------------------------------------ breaking ---------------------------------- */

static int64_t break_name(hf__series *s, const char *name, const char *claim)
{
    hf_request request = {.verb = HF_VERB_BREAK, .name = name, .claim_hex = claim};

    return hf__series_run(s, &request) ? request.verdict.removed : 0;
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
static void break_later_periods(hf__series *s, const hf_period *after)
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
static bool break_claim(hf__series *s, const char *name, const char *period, const char *claim)
{
    hf_entry of_period = hf__series_holder(s, period);
    hf_entry of_name = hf__series_holder(s, name);
    bool paired = of_period.held && strcasecmp(of_name.claim, claim) == 0 && of_name.holder.pid == of_period.holder.pid;
    int64_t removed = break_name(s, period, paired ? of_period.claim : claim);

    return removed + break_name(s, name, claim) > 0;
}

/* Whether breaking this holder's claim removes as much as breaking the name. */
static bool is_all_of_name(hf__series *s, const char *name, const hf_entry *holder)
{
    return holder->kind == HF_KIND_MUTEX && holder->claim[0] != '\0' && hf__series_mark(s, name).name_len == 0;
}

/* What keeps the next run from beginning is broken last, so that its grants stay (contract 29).
 * A run's two grants count as one. A period that is over and done stays done. */
static void break_job(hf__series *s, const char *name, const char *claim, const hf__period *begun)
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
    mark = hf__series_mark(s, period.name);
    blocker = hf__series_holder(s, period.name).held ? hf__series_holder(s, name) : (hf_entry){0};
    of_name = blocker.held ? 0 : break_name(s, name, NULL);
    of_period = over && mark.done ? 0 : break_name(s, period.name, NULL);
    if (blocker.held)
        of_name = break_name(s, name, is_all_of_name(s, name, &blocker) ? blocker.claim : NULL);
    s->removed = of_name > 0 ? of_name + (of_period > 0 && mark.name_len > 0) : of_period;
    if (over)
        break_later_periods(s, &period);
}

/* The counter goes last, so that a repeated call finds what is left. Returns 1 if there was a counter. */
static int64_t forget_runs(hf__series *s, const char *job, const char *counter, bool other)
{
    char    name[HF_NAME_MAX + 1];
    int64_t count = hf__series_mark(s, hf__job_record_name(name, job, counter)).tries;

    for (int64_t number = 1; number <= count && number <= HF_HISTORY_RING; number++)
        break_name(s, hf__history_name(name, job, other, number), NULL);
    hf__series_ignore_refusal(s);
    return break_name(s, hf__job_record_name(name, job, counter), NULL);
}

/* Acts only on a job's name plus HF_JOB_INFIX. */
static void forget_job(hf__series *s, const char *name)
{
    size_t  len = strlen(name), infix_len = strlen(HF_JOB_INFIX);
    char    job[HF_JOB_NAME_MAX + 1] = "", record_name[HF_NAME_MAX + 1];
    int64_t expected;

    if (len <= infix_len || len - infix_len > HF_JOB_NAME_MAX || strcmp(name + len - infix_len, HF_JOB_INFIX) != 0)
        return;
    memcpy(job, name, len - infix_len);
    expected = break_name(s, hf__job_record_name(record_name, job, HF_JOB_AWAITED), NULL);
    forget_runs(s, job, HF_HISTORY_OTHER, true);
    hf__series_ignore_refusal(s);
    s->removed += forget_runs(s, job, HF_JOB_BEGUN, false) + expected > 0;
    break_name(s, hf__job_record_name(record_name, job, HF_JOB_DONE), NULL);
}

int hf__job_break(hf_client *client, const char *name, const char *claim, int64_t *removed, hf_error *err)
{
    hf__series     s = {.client = client};
    hf__job_record begun;
    bool           is_job = hf__series_record(&s, name, HF_JOB_BEGUN, &begun);

    if (s.status != HF_EUNREACHABLE && s.status != HF_ENOQUORUM)
        s.status = HF_OK; /* an account without access to marks can still break locks */
    if (is_job)
        break_job(&s, name, claim, &begun.period);
    else
        s.removed = break_name(&s, name, claim);
    if (claim == NULL && s.status == HF_OK)
        forget_job(&s, name);
    if (removed != NULL)
        *removed = s.removed;
    return hf__series_end(&s, err);
}

/* SPDX-License-Identifier: MIT */
/* See periods.h. */
#include "jobs/admin/periods.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "core/client/client.h"
#include "jobs/timeline/records.h"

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
    hf_request request = {.verb = HF_VERB_BREAK, .name = name, .breaking.claim_hex = claim};

    return hf__series_run(s, &request) ? request.verdict.removed : 0;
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

/* What keeps the next run from beginning is broken last, so that its grants stay (contract 29). A run's two grants
 * count as one. */
static int64_t break_grants(hf__series *s, const char *name, const char *period)
{
    hf_entry blocker = hf__series_holder(s, period).held ? hf__series_holder(s, name) : (hf_entry){0};
    bool     is_sole = blocker.kind == HF_KIND_MUTEX && blocker.claim[0] != '\0';
    int64_t  of_name = blocker.held ? 0 : break_name(s, name, NULL);
    int64_t  of_period = break_name(s, period, NULL);

    if (blocker.held)
        of_name = break_name(s, name, is_sole ? blocker.claim : NULL);
    return of_name > 0 ? of_name : of_period;
}

static int64_t break_job(hf__series *s, const char *name, const char *claim, const hf__period *begun)
{
    hf_period period;

    hf__job_describe_period(&period, name, begun);
    return claim != NULL ? break_claim(s, name, period.name, claim) : break_grants(s, name, period.name);
}

int hf__job_break(hf_client *client, const char *name, const char *claim, int64_t *removed, hf_error *err)
{
    hf__series     s = {.client = client};
    hf__job_record begun;
    bool           is_job = hf__series_record(&s, name, HF_JOB_BEGUN, &begun);

    if (s.status != HF_EUNREACHABLE && s.status != HF_ENOQUORUM)
        s.status = HF_OK; /* an account without access to marks can still break locks */
    s.removed = is_job ? break_job(&s, name, claim, &begun.period) : break_name(&s, name, claim);
    if (removed != NULL)
        *removed = s.removed;
    return hf__series_end(&s, err);
}

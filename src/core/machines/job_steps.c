/* SPDX-License-Identifier: MIT */
#include "core/machines/job_steps.h"

#include "base/error.h"
#include "base/time/clock.h"
#include "core/client/client.h"
#include "core/client/lock.h"
#include "core/client/once.h"
#include "core/grants/held_grant.h"
#include "core/grants/job_record.h"
#include "core/grants/pending_release.h"
#include "core/machines/claim_steps.h"
#include "core/machines/job_acquire.h"
#include "core/machines/job_edit.h"
#include "core/machines/job_past.h"
#include "core/machines/job_zone.h"
#include "core/values/job.h"

#define JOB_ROUND_TRIPS 8 /* the most that a store needs for a job's record and its confirmation */

static int on_period_lost(hf__acquire *a, int64_t now_us)
{
    a->job.restart = true;
    a->status = hf__fail(
        &a->err, HF_EUNREACHABLE,
        "the claim on the period %s expired or was broken before the work began; try again, or use a longer lease",
        a->job.period.label);
    return hf__claim_give_up(a, now_us);
}

/* Judges by the attempt that got the name whether the rest of a job's acquire fits its budget and its lease. */
static bool time_is_short(const hf__acquire *a, int64_t now_us)
{
    int64_t end_us = now_us + JOB_ROUND_TRIPS * (now_us - a->sent_us);

    return end_us > a->budget_us || end_us > hf__after_ms(a->sent_us, a->job.verdict.lease_ms / 2);
}

static int send_zone_probe(hf__acquire *a, int64_t now_us)
{
    char name[HF_NAME_MAX + 1];

    if (now_us >= a->budget_us)
        return hf__claim_out_of_time(a, now_us);
    a->job.zone_probe = hf__job_probe_new(a->lock, hf__job_record_name(name, a->lock->name, HF_JOB_BEGUN), false);
    if (a->job.zone_probe == NULL) {
        a->status = hf__fail(&a->err, HF_EEXHAUSTED, "out of memory for a claim");
        return hf__claim_give_up(a, now_us);
    }
    hf__held_grant_fill_attempt(a->job.zone_probe, &a->request, hf__claim_request_deadline(a, now_us), now_us);
    a->request.marked = hf__claim_copy_mark;
    return HF__NEXT_SEND;
}

/* A probe that was granted would block the record that comes next, so it is released first, as a record is. */
static int on_zone_probe_reply(hf__acquire *a, int64_t now_us)
{
    hf__held_grant *probe = a->job.zone_probe;
    int             answer = a->request.status == HF_OK ? a->request.verdict.answer : HF_REFUSED;
    bool            has_failed = a->request.status != HF_OK && !hf__job_steps_probe_has_answer(a);

    a->job.zone_probe = NULL;
    if (answer == HF_GRANTED && now_us < a->budget_us) {
        a->job.knows_zone = true;
        a->job.record = probe;
        hf__held_grant_fill_release(probe, &a->request, hf__claim_request_deadline(a, now_us));
        return HF__NEXT_SEND;
    }
    if (has_failed)
        probe->not_after_us = a->request.not_after_us;
    if (has_failed || answer == HF_GRANTED || a->request.unanswered)
        hf__pending_release_add_unsent(probe, 0, now_us);
    else
        hf__held_grant_unref(probe);
    if (has_failed)
        return hf__claim_on_failed(a, now_us);
    if (answer == HF_MARKED && (a->status = hf__job_zone_check(&a->job, &a->mark.holder, &a->err)) != HF_OK)
        return hf__claim_give_up(a, now_us);
    a->job.knows_zone = true;
    return hf__job_steps_continue(a, now_us);
}

int hf__job_steps_continue(hf__acquire *a, int64_t now_us)
{
    a->phase = HF__PHASE_JOB;
    if (hf__job_zone_is_unchecked(&a->job))
        return send_zone_probe(a, now_us);
    if (!time_is_short(a, now_us) &&
        hf__job_acquire_record(&a->job, &a->request, hf__claim_request_deadline(a, now_us), false))
        return HF__NEXT_SEND;
    if (hf__held_grant_is_lost(a->job.grant, now_us))
        return on_period_lost(a, now_us);
    if (now_us >= a->budget_us)
        return hf__claim_out_of_time(a, now_us);
    hf__job_acquire_confirm(&a->job, &a->request, hf__claim_request_deadline(a, now_us), now_us);
    a->request.marked = hf__claim_copy_mark;
    return HF__NEXT_SEND;
}

bool hf__job_steps_probe_has_answer(const hf__acquire *a)
{
    const hf_request *request = &a->request;
    bool              is_of_period = a->job.probe.step == HF__PROBE_PERIOD || a->job.probe.step == HF__PROBE_BEFORE;

    if (request->status != HF_OK)
        return request->status == HF_EREFUSED && !hf_error_is_temporary(&request->err);
    return request->verdict.answer == HF_GRANTED || request->verdict.answer == HF_MARKED ||
           (request->verdict.answer == HF_REFUSED && !is_of_period);
}

int hf__job_steps_on_probe_answer(hf__acquire *a, int64_t now_us)
{
    bool is_marked = a->request.status == HF_OK && a->request.verdict.answer == HF_MARKED;

    a->needs_undo = !is_marked || a->held->not_after_us != 0 || a->request.unanswered;
    if (!is_marked)
        a->mark = (hf__mark){.result = a->mark.result};
    int status = hf__job_past_is_searched(&a->job)
                     ? hf__job_past_take(&a->job, &a->mark, a->request.status != HF_OK, &a->err)
                     : hf__job_edit_take(&a->job, &a->mark, &a->err);
    if (status != HF_OK) {
        a->status = status == HF_DONE ? hf__mark_report(&a->mark, a->lock, &a->err) : status;
        return hf__claim_give_up(a, now_us);
    }
    if (hf__claim_is_interrupted(a))
        return hf__claim_give_up(a, now_us);
    a->job.probe.is_answered = true;
    return a->needs_undo ? hf__claim_send_undo(a, now_us) : hf__claim_next_claim(a, now_us);
}

int hf__job_steps_on_reply(hf__acquire *a, int64_t now_us)
{
    if (a->job.zone_probe != NULL)
        return on_zone_probe_reply(a, now_us);
    if (a->job.record != NULL) {
        a->job.record = hf__job_record_on_reply(a->job.record, &a->request);
        return a->job.record != NULL ? HF__NEXT_SEND : hf__job_steps_continue(a, now_us);
    }
    if (!hf__job_acquire_confirmed(&a->job, &a->request, now_us))
        return a->request.status < 0 ? hf__claim_on_failed(a, now_us) : on_period_lost(a, now_us);
    if (a->lock->client->closed)
        return hf__claim_on_closed(a, now_us);
    hf__job_acquire_record(&a->job, &a->request, hf__claim_request_deadline(a, now_us), true);
    return hf__claim_activate(a, &a->job.verdict, now_us);
}

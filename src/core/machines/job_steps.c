/* SPDX-License-Identifier: MIT */
#include "core/machines/job_steps.h"

#include "base/error.h"
#include "base/time/clock.h"
#include "core/client/client.h"
#include "core/client/lock.h"
#include "core/client/once.h"
#include "core/grants/held_grant.h"
#include "core/grants/job_record.h"
#include "core/machines/claim_steps.h"
#include "core/machines/job_acquire.h"
#include "core/machines/job_edit.h"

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

int hf__job_steps_continue(hf__acquire *a, int64_t now_us)
{
    a->phase = HF__PHASE_JOB;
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

bool hf__job_steps_probe_has_answer(const hf_request *request)
{
    if (request->status != HF_OK)
        return request->status == HF_EREFUSED && !hf_error_is_temporary(&request->err);
    return request->verdict.answer == HF_GRANTED || request->verdict.answer == HF_MARKED;
}

int hf__job_steps_on_probe_answer(hf__acquire *a, int64_t now_us)
{
    bool is_marked = a->request.status == HF_OK && a->request.verdict.answer == HF_MARKED;

    a->needs_undo = !is_marked || a->held->not_after_us != 0 || a->request.unanswered;
    if (!is_marked)
        a->mark = (hf__mark){.result = a->mark.result};
    if (hf__job_edit_finds_done(&a->job, &a->mark)) {
        a->status = hf__mark_report(&a->mark, a->lock, &a->err);
        return hf__claim_give_up(a, now_us);
    }
    if (hf__claim_is_interrupted(a))
        return hf__claim_give_up(a, now_us);
    a->job.probe.is_answered = true;
    return a->needs_undo ? hf__claim_send_undo(a, now_us) : hf__claim_next_claim(a, now_us);
}

int hf__job_steps_on_reply(hf__acquire *a, int64_t now_us)
{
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

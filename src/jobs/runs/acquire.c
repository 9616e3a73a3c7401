/* SPDX-License-Identifier: MIT */
/* A job claims its period, probes for earlier runs, claims its name, checks its zone, writes its record, and may
 * confirm its period. Its steps are like those of claim_steps.h. */
#include "jobs/runs/acquire.h"

#include <sys/param.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/time/clock.h"
#include "core/client/client.h"
#include "core/grants/pending_release.h"
#include "core/machines/attempt_reply.h"
#include "jobs/runs/edit.h"
#include "jobs/runs/past.h"
#include "jobs/runs/period.h"
#include "jobs/runs/record.h"
#include "jobs/runs/skew.h"
#include "jobs/runs/zone.h"

#define JOB_ROUND_TRIPS 8 /* the most that a store needs for a job's record and its confirmation */
#define JOB_TIMEOUTS 10   /* the most server timeouts by which an acquire outlasts its wait */

static hf__job_acquire *job_of(const hf__acquire *a)
{
    return &hf__job_handle_of(a->lock)->acquire;
}

/* ------------------------------------------------------------------ with the name ----------------------------- */

/* No other caller had done the period when the last successful renewal was sent. */
static enum hf__next on_period_lost(hf__acquire *a, int64_t now_us)
{
    hf__job_acquire *job = job_of(a);

    job->restart = true;
    job->undone_us = a->partner->deadline_us - a->partner->claim.lease_ms * HF_US_PER_MS;
    a->status = hf__fail(
        &a->err, HF_EUNREACHABLE,
        "the claim on the period %s expired or was broken before the work began; try again, or use a longer lease",
        job->period.label);
    return hf__claim_give_up(a, now_us);
}

/* Judges by the attempt that got the name whether the rest of a job's acquire fits its budget and its lease. */
static bool time_is_short(const hf__acquire *a, int64_t now_us)
{
    int64_t end_us = now_us + JOB_ROUND_TRIPS * (now_us - a->sent_us);

    return end_us > a->budget_us || end_us > hf__after_ms(a->sent_us, job_of(a)->verdict.lease_ms / 2);
}

static hf__held_grant *new_zone_probe(hf_lock *lock)
{
    char name[HF_NAME_MAX + 1];

    return hf__job_probe_new(lock, hf__job_record_name(name, lock->name, HF_JOB_BEGUN), false);
}

static enum hf__next send_zone_probe(hf__acquire *a, int64_t now_us)
{
    hf__job_acquire *job = job_of(a);

    if (now_us >= a->budget_us)
        return hf__claim_out_of_time(a, now_us);
    job->zone_probe = new_zone_probe(a->lock);
    if (job->zone_probe == NULL)
        return hf__claim_out_of_memory(a, now_us);
    hf__held_grant_fill_attempt(job->zone_probe, &a->request, hf__claim_request_deadline(a, now_us), now_us);
    a->request.attempt.marked = hf__claim_copy_mark;
    return HF__NEXT_SEND;
}

static enum hf__next send_confirmation(hf__acquire *a, int64_t now_us)
{
    HF_ASSERT(a->partner != NULL && a->needs_undo, "a job confirms its period while it has its name");
    hf__job_acquire_confirm(job_of(a), a->partner, &a->request, hf__claim_request_deadline(a, now_us), now_us);
    a->request.attempt.marked = hf__claim_copy_mark;
    return HF__NEXT_SEND;
}

/* A record for which there was no time is left to the renewer only now, so that it does not compete with the acquire
 * for a connection. */
static enum hf__next begin_run(hf__acquire *a, int64_t now_us)
{
    if (a->lock->client->closed)
        return hf__claim_on_closed(a, now_us);
    hf__job_acquire_record(job_of(a), &a->request, hf__claim_request_deadline(a, now_us), true);
    return hf__claim_activate(a, &job_of(a)->verdict, hf__claim_succeed, now_us);
}

/* The record is written. Its release, the entry in the history and the confirmation do not depend on each other. */
static enum hf__next send_rest_together(hf__acquire *a, int64_t now_us)
{
    hf__job_acquire *job = job_of(a);

    a->request.deadline_us = hf__job_acquire_optional_deadline(job, a->request.deadline_us, now_us);
    a->beside = hf__job_record_put_beside(a->lock, job->record, &a->request);
    if (hf__job_acquire_record(job, &a->request, hf__claim_request_deadline(a, now_us), false)) {
        if (!job->must_confirm)
            return HF__NEXT_SEND;
        hf__job_record_put_beside(a->lock, job->record, &a->request);
    }
    job->record = NULL;
    return send_confirmation(a, now_us);
}

static enum hf__next continue_with_name(hf__acquire *a, int64_t now_us)
{
    hf__job_acquire *job = job_of(a);
    int64_t          deadline_us = hf__claim_request_deadline(a, now_us);

    a->phase = HF__PHASE_EXTENSION;
    if (hf__job_zone_is_unchecked(job))
        return send_zone_probe(a, now_us);
    if (hf__held_grant_is_lost(a->partner, now_us))
        return on_period_lost(a, now_us);
    if (!time_is_short(a, now_us) && hf__job_acquire_record(job, &a->request, deadline_us, false))
        return HF__NEXT_SEND;
    if (!job->must_confirm)
        return begin_run(a, now_us);
    if (now_us >= a->budget_us)
        return hf__claim_out_of_time(a, now_us);
    return send_confirmation(a, now_us);
}

/* An account may lack access to a job's records. A record that is busy has no mark (contract 15), so only the probe of
 * a period waits. */
static bool probe_has_answer(const hf__acquire *a)
{
    const hf_request *request = &a->request;
    int               step = job_of(a)->probe.step;
    bool              is_of_period = step == HF__PROBE_PERIOD || step == HF__PROBE_BEFORE;

    if (request->status != HF_OK)
        return request->status == HF_EREFUSED && !hf_error_is_temporary(&request->err);
    return request->verdict.answer == HF_GRANTED || request->verdict.answer == HF_MARKED ||
           (request->verdict.answer == HF_REFUSED && !is_of_period);
}

/* A probe that was granted would block the record that comes next, so it is released first, as a record is. */
static enum hf__next on_zone_probe_reply(hf__acquire *a, int64_t now_us)
{
    hf__job_acquire *job = job_of(a);
    hf__held_grant  *probe = job->zone_probe;
    int              answer = a->request.status == HF_OK ? a->request.verdict.answer : HF_REFUSED;
    bool             is_held = answer == HF_GRANTED && !a->request.attempt.released;
    bool             has_failed = a->request.status != HF_OK && !probe_has_answer(a);

    job->zone_probe = NULL;
    if (is_held && now_us < a->budget_us) {
        job->knows_zone = true;
        job->record = probe;
        hf__held_grant_fill_release(probe, &a->request, hf__claim_request_deadline(a, now_us));
        return HF__NEXT_SEND;
    }
    if (has_failed)
        probe->not_after_us = a->request.not_after_us;
    if (has_failed || is_held || a->request.attempt.unanswered)
        hf__pending_release_add_unsent(probe, 0, now_us);
    else
        hf__held_grant_unref(probe);
    if (has_failed)
        return hf__claim_on_failed(a, now_us);
    if (answer == HF_MARKED && (a->status = hf__job_zone_check(job, &a->mark.holder, &a->err)) != HF_OK)
        return hf__claim_give_up(a, now_us);
    job->knows_zone = true;
    return continue_with_name(a, now_us);
}

/* After a failed confirmation, the name's next attempt leads to another one. */
static enum hf__next on_confirmation(hf__acquire *a, int64_t now_us)
{
    if (!hf__job_acquire_confirmed(job_of(a), a->partner, &a->request, now_us))
        return a->request.status < 0 ? hf__claim_on_failed(a, now_us) : on_period_lost(a, now_us);
    return begin_run(a, now_us);
}

static enum hf__next on_reply_with_name(hf__acquire *a, int64_t now_us)
{
    hf__job_acquire *job = job_of(a);

    hf__job_records_on_replies(a->lock);
    a->beside = NULL;
    if (job->zone_probe != NULL)
        return on_zone_probe_reply(a, now_us);
    if (job->record == NULL)
        return on_confirmation(a, now_us);
    job->record = hf__job_record_on_reply(job->record, &a->request);
    if (job->record == NULL)
        return continue_with_name(a, now_us);
    if (!hf__client_can(a->lock->client, HF_CAP_NONBLOCKING) || time_is_short(a, now_us) ||
        hf__held_grant_is_lost(a->partner, now_us))
        return HF__NEXT_SEND;
    return send_rest_together(a, now_us);
}

/* ------------------------------------------------------------------ before the name --------------------------- */

static bool is_probing(const hf__acquire *a)
{
    int step = job_of(a)->probe.step;

    return step == HF__PROBE_ZONE || (a->partner != NULL && step != HF__PROBE_NONE);
}

/* The acquire goes on to its period, to the next probe or to its name. */
static enum hf__next next_claim(hf__acquire *a, int64_t now_us)
{
    hf__job_acquire *job = job_of(a);

    job->probe.is_answered = false;
    hf__claim_drop(a);
    a->failures = 0;
    if (now_us >= a->budget_us)
        return hf__claim_out_of_time(a, now_us);
    if (job->probe.step == HF__PROBE_ZONE) {
        job->probe.step = HF__PROBE_NONE;
        return hf__claim_begin(a, hf__job_acquire_claim(job, now_us), now_us);
    }
    if (!is_probing(a))
        return hf__claim_begin(a, hf__held_grant_new(a->lock, a->lock->number, NULL), now_us);
    return hf__claim_begin(a, hf__job_past_is_searched(job) ? hf__job_past_probe(job) : hf__job_edit_probe(job),
                           now_us);
}

/* The confirmation counts a try that is not counted yet, and lets the whole lease begin with the run. */
static enum hf__next on_period_held(hf__acquire *a, int64_t now_us)
{
    a->partner = hf__held_grant_ref(a->held);
    job_of(a)->must_confirm =
        a->held->once->terms.counted != a->lock->terms.counted || hf__claim_lease_is_short(a) || a->held->fixed;
    a->held->once->terms.counted = a->lock->terms.counted;
    hf__job_edit_begin(job_of(a));
    hf__job_past_begin(job_of(a));
    return next_claim(a, now_us);
}

static enum hf__next on_probe_answer(hf__acquire *a, int64_t now_us)
{
    hf__job_acquire *job = job_of(a);
    bool             is_marked = a->request.status == HF_OK && a->request.verdict.answer == HF_MARKED;

    a->needs_undo =
        !(is_marked || a->request.attempt.released) || a->held->not_after_us != 0 || a->request.attempt.unanswered;
    if (!is_marked)
        a->mark = (hf__mark){.result = a->mark.result};
    int status = hf__job_past_is_searched(job) ? hf__job_past_take(job, &a->mark, a->request.status != HF_OK, &a->err)
                                               : hf__job_edit_take(job, &a->mark, &a->err);
    if (status != HF_OK) {
        a->status = status == HF_DONE ? hf__mark_report(&a->mark, a->lock, job->handle->period.label, &a->err) : status;
        return hf__claim_give_up(a, now_us);
    }
    int interruption = hf__claim_interruption(a);
    if (interruption != HF_OK)
        return hf__claim_end_wait(a, interruption, now_us);
    job->probe.is_answered = true;
    return a->needs_undo ? hf__claim_send_undo(a, now_us) : next_claim(a, now_us);
}

/* Returns false, and sets the status, if the wait must end because it may have missed its period's mark. */
static bool check_period(hf__acquire *a, int64_t now_us)
{
    if (hf__job_acquire_saw_undone(job_of(a), a->sent_us, now_us, &a->err) == HF_OK)
        return true;
    a->status = a->err.status;
    return false;
}

static enum hf__next on_period_granted(hf__acquire *a, int64_t now_us)
{
    if (hf__job_skew_check(job_of(a), a->held, now_us, &a->err) != HF_OK) {
        a->status = a->err.status;
        return hf__claim_give_up(a, now_us);
    }
    if (!check_period(a, now_us))
        return hf__claim_give_up(a, now_us);
    return hf__claim_activate(a, &a->request.verdict, on_period_held, now_us);
}

/* During a wait for the name, the claim on the period may have been broken. */
static bool has_waited_with_period(const hf__acquire *a, int64_t now_us)
{
    return a->standing != HF__STANDING_UNREFUSED || a->failures > 0 ||
           now_us > hf__after_ms(a->partner->granted_us, a->lock->client->server_timeout_ms);
}

static enum hf__next on_granted(hf__acquire *a, int64_t now_us)
{
    a->needs_undo = true;
    if (a->lock->client->closed)
        return hf__claim_on_closed(a, now_us);
    if (a->partner == NULL)
        return on_period_granted(a, now_us);
    if (hf__claim_lease_is_short(a))
        return hf__claim_send_final_attempt(a, now_us);
    job_of(a)->verdict = a->request.verdict;
    job_of(a)->must_confirm |= has_waited_with_period(a, now_us);
    a->place_until_us = 0;
    return continue_with_name(a, now_us);
}

static enum hf__next on_period_refused(hf__acquire *a, int64_t now_us)
{
    enum hf__next next = hf__claim_on_refused(a, now_us);

    if (next != HF__NEXT_SLEEP)
        return next;
    a->wake_us = MIN(a->wake_us, hf__after_ms(now_us, HF_JOB_LOOK_MS));
    return check_period(a, now_us) ? next : hf__claim_give_up(a, now_us);
}

static enum hf__next on_attempt_reply(hf__acquire *a, int64_t now_us)
{
    const hf_request *request = &a->request;

    hf__claim_forget_place(a);
    if (a->partner == NULL)
        hf__job_skew_note(job_of(a), request, now_us);
    if (is_probing(a) && probe_has_answer(a))
        return on_probe_answer(a, now_us);
    if (request->status == HF_OK && request->verdict.answer == HF_GRANTED)
        return on_granted(a, now_us);
    if (request->status == HF_OK && request->verdict.answer == HF_MARKED)
        return hf__claim_on_marked(a, job_of(a)->period.label, now_us);
    if (request->status == HF_OK && request->verdict.answer == HF_REFUSED && a->held->derived)
        return on_period_refused(a, now_us);
    return hf__claim_on_attempt_reply(a, now_us);
}

static enum hf__next on_undo_reply(hf__acquire *a, int64_t now_us)
{
    hf__job_acquire *job = job_of(a);

    hf__claim_end_undo(a, now_us);
    if ((a->partner != NULL || job->probe.step == HF__PROBE_ZONE) && job->probe.is_answered)
        return next_claim(a, now_us);
    if (!job->restart || a->partner != NULL)
        return hf__claim_give_up(a, now_us);
    int interruption = hf__claim_interruption(a);
    if (interruption != HF_OK || now_us >= a->until_us)
        return hf__claim_end_wait(a, interruption, now_us);
    job->restart = false;
    return hf__claim_begin(a, hf__job_acquire_claim(job, now_us), now_us);
}

enum hf__next hf__job_acquire_begin(hf__acquire *a, int64_t now_us)
{
    hf__job_acquire *job = job_of(a);

    hf__job_acquire_init(job, a->lock, a->begun_us);
    if (!job->handle->calendar->zone_is_of_cron || a->lock->forced != NULL) /* a forced call has its period already */
        return hf__claim_begin(a, hf__job_acquire_claim(job, now_us), now_us);
    job->probe.step = HF__PROBE_ZONE;
    return hf__claim_begin(a, new_zone_probe(a->lock), now_us);
}

/* A job needs several requests in a row. So each reply that comes in time gives the next one a whole server timeout. */
static void extend_budget(hf__acquire *a, int64_t now_us)
{
    int64_t timeout_ms = a->lock->client->server_timeout_ms;
    int64_t budget_us = MIN(hf__after_ms(now_us, timeout_ms), hf__after_ms(a->until_us, JOB_TIMEOUTS * timeout_ms));

    if (a->request.status != HF_OK || now_us > a->request.deadline_us || hf__claim_is_cancelled(a))
        return;
    a->budget_us = MAX(a->budget_us, a->bounds.until_us != 0 ? MIN(budget_us, a->bounds.until_us) : budget_us);
}

enum hf__next hf__job_acquire_on_reply(hf__acquire *a, int64_t now_us)
{
    extend_budget(a, now_us);
    if (a->phase == HF__PHASE_UNDO)
        return on_undo_reply(a, now_us);
    return a->phase == HF__PHASE_EXTENSION ? on_reply_with_name(a, now_us) : on_attempt_reply(a, now_us);
}

void hf__job_acquire_on_failure(hf_lock *lock)
{
    hf__job_record_end(&hf__job_handle_of(lock)->entry, HF_RUN_UNUSED, NULL);
}

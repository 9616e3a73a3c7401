/* SPDX-License-Identifier: MIT */
/* hf_transact(), from the inside out: the locks around a transaction, a job's period around those, and the retries. */
#include <stddef.h>
#include <string.h>

#include "base/error.h"
#include "base/threads/process_stats.h"
#include "transaction/attempt.h"
#include "transaction/locks.h"
#include "transaction/values/result.h"
#include "transaction/work.h"

#define PAUSE_FIRST_MS INT64_C(10)
#define PAUSE_DOUBLINGS 5
#define OUTCOME_SIZE_MIN (offsetof(hf_outcome, result_len) + sizeof(size_t))

static int run_locked(const hf__plan *plan, hf_lock *job, hf__buffer *result)
{
    hf__tx_locks locks;
    int          status = hf__tx_locks_acquire(&locks, plan, job);

    if (status == HF_OK)
        status = hf__tx_attempt(plan, locks.stamps, result);
    hf__tx_locks_release(&locks);
    return status;
}

/* The database's mark decides whether a period is done, and the store gets a copy. If that copy fails, the next caller
 * finds the database's mark, and makes the copy then. */
static int run_period(const hf__plan *plan, hf_lock *job, hf__buffer *result)
{
    hf_period period;

    hf_once_period(job, &period);
    hf__plan in_period = hf__plan_for_period(plan, &period);
    int      status = run_locked(&in_period, job, result);
    if (status == HF_OK || status == HF_RESULT_LOST)
        hf_complete(job, result->bytes, result->len, NULL);
    else
        hf_release(job, NULL);
    return status;
}

static int take_result_of_store(const hf__plan *plan, hf_lock *job, hf__buffer *result)
{
    size_t len = (size_t)hf_result(job, NULL, 0);

    if (len >= HF_RESULT_MAX)
        return hf__fail(&plan->session->err, HF_RESULT_LOST, "the work is done, but its result may be cut at 64 KiB");
    if (!hf__buffer_reserve(result, len))
        return hf__session_out_of_memory(plan->session);
    hf_result(job, result->bytes, len);
    result->bytes[result->len = len] = '\0';
    return hf__tx_result_decode(result, plan->outcome, &plan->session->err);
}

/* The store's mark may stem from another database, so this one is asked too, unless its own mark may have expired. */
static int confirm_period(const hf__plan *plan, hf_lock *job, hf__buffer *result)
{
    hf_period period;

    hf_once_period(job, &period);
    if (!hf__plan_needs_mark(plan, &period, plan->session->err.holder.since_ms))
        return plan->outcome != NULL ? take_result_of_store(plan, job, result) : HF_OK;
    hf__plan only_look = hf__plan_for_period(plan, &period);
    only_look.work = NULL;
    return hf__tx_attempt(&only_look, (hf__stamps){0}, result);
}

/* No store keeps its mark as long as the database can. */
static int run_job(const hf__plan *plan, hf__buffer *result)
{
    const hf_tx_options   *given = &plan->options;
    int64_t                keep_ms = given->keep_ms < HF_LEASE_MAX_MS ? given->keep_ms : HF_LEASE_MAX_MS;
    const hf_once_options *once =
        HF_ONCE_OPTIONS(.keep_ms = keep_ms, .request = given->request, .request_len = given->request_len,
                        .every = given->every, .zone = given->zone, .offset_ms = given->offset_ms,
                        .begun_ms = plan->begun_ms, .period = given->period);
    hf_lock *job;
    int      status = hf_once(&job, plan->client, given->key, once, given->lock, &plan->session->err);

    if (status == HF_OK)
        status = hf__tx_lock_await(plan, job);
    if (status == HF_OK)
        status = run_period(plan, job, result);
    else if (status == HF_DONE)
        status = confirm_period(plan, job, result);
    hf_free(job);
    return status;
}

static int run_once(const hf__plan *plan)
{
    hf__buffer result = {0};
    int        status = plan->options.every != NULL ? run_job(plan, &result) : run_locked(plan, NULL, &result);

    hf__buffer_finish(&result);
    if (status != HF_OK)
        hf_outcome_free(plan->outcome);
    return status;
}

static int run_with_retries(const hf__plan *plan)
{
    for (int retries = 0;; retries++) {
        int     status = run_once(plan);
        int64_t pause_ms = PAUSE_FIRST_MS << (retries < PAUSE_DOUBLINGS ? retries : PAUSE_DOUBLINGS);

        if (status == HF_STALE || status == HF_LOST)
            HF_COUNT(stale);
        if ((status != HF_STALE && status != HF_RETRY) || retries == plan->options.retries)
            return status;
        int64_t left_ms = hf__wait_left_ms(*plan->wait);
        if (hf__wait_pause(pause_ms < left_ms ? pause_ms : left_ms, plan->options.stop, &plan->session->err) != HF_OK)
            return HF_CANCELLED;
        HF_COUNT(retried);
    }
}

/* A stale attempt is already counted. */
static void count_outcome(const hf__session *session, int status)
{
    if (session->has_committed)
        HF_COUNT(committed);
    else if (status == HF_OK || status == HF_RESULT_LOST)
        HF_COUNT(repeated);
    else if (status == HF_BUSY)
        HF_COUNT(busy);
    else if (status == HF_EINDOUBT)
        HF_COUNT(unknown);
    else if (status != HF_STALE && status != HF_LOST)
        HF_COUNT(failed);
}

static int check_and_run(hf__plan plan, hf_db db, const hf_tx_options *options, hf_error *err)
{
    hf__session session;
    int         status = hf__tx_work_refuse_nesting(err);

    if (status != HF_OK)
        return status;
    plan.session = &session;
    if ((status = hf__session_init(&session, db)) == HF_OK && (status = hf__plan_complete(&plan, options)) == HF_OK)
        status = run_with_retries(&plan);
    if (session.has_committed && plan.dialect == &hf__scope_mysql)
        hf__sweep_now_and_then(&session, session.added_rows);
    count_outcome(&session, status);
    return hf__session_end(&session, status, err);
}

int hf_transact(hf_client *client, const char *const names[], size_t count, int64_t wait_ms, hf_db db, hf_work_fn *work,
                void *arg, const hf_tx_options *options, hf_outcome *outcome, hf_error *err)
{
    if (wait_ms < 0)
        return hf__fail(err, HF_EINVALID, "the wait must not be negative");
    hf__wait wait = hf__wait_begin(wait_ms, NULL);
    hf__plan plan = {.client = client, .names = names, .count = count, .wait = &wait, .work = work, .arg = arg};

    if (outcome == NULL)
        return check_and_run(plan, db, options, err);
    if (outcome->size < OUTCOME_SIZE_MIN)
        return hf__fail(err, HF_EINVALID, "the outcome was not initialised: use HF_OUTCOME_INIT");
    hf_outcome whole = {.size = outcome->size};
    plan.outcome = &whole;
    int status = check_and_run(plan, db, options, err);
    memcpy(outcome, &whole, whole.size < sizeof whole ? whole.size : sizeof whole);
    return status;
}

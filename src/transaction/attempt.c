/* SPDX-License-Identifier: MIT */
#include "transaction/attempt.h"

#include "base/error.h"
#include "base/time/clock.h"
#include "transaction/dialects/lock.h"
#include "transaction/values/result.h"
#include "transaction/work.h"

#define CONFLICTS_MAX 10
#define STOPPABLE_SLICE_MS 1000 /* MySQL counts a wait in whole seconds */

static bool can_be_taken_over(const hf__plan *plan, const hf__scope *scope)
{
    return plan->dialect == &hf__scope_postgresql || (plan->dialect == &hf__scope_mysql && scope->stamps.count > 0);
}

/* Leaves a transaction open only if it succeeds. */
static int try_opening(const hf__plan *plan, hf__scope *scope)
{
    hf_id nonce;

    if (hf__wait_check_stop(plan->options.stop, &plan->session->err) != HF_OK)
        return HF_CANCELLED;
    if (!hf__id_random(&nonce))
        return hf__fail(&plan->session->err, HF_EEXHAUSTED, "the system has no random bytes");
    hf__id_hex(&nonce, scope->nonce);
    plan->session->exposed_us = can_be_taken_over(plan, scope) ? hf__now_us() : HF_NEVER_US;
    int status = plan->dialect->open(scope);
    if (status != HF_OK)
        plan->dialect->roll_back(plan->session);
    return status;
}

/*
 * No work has run yet, so it is safe to begin again. That is needed after a conflict, since MySQL deadlocks the
 * duplicates that have waited for a rollback. It also cuts a long wait into slices, between which a stop is noticed.
 */
static int open_scope(const hf__plan *plan, hf__scope *scope)
{
    hf__wait wait = hf__wait_begin(hf__wait_left_in_database_ms(*plan->wait), plan->wait->stop);
    int      conflicts = 0, status;
    bool     is_slice;

    do {
        int64_t left_ms = hf__wait_left_ms(wait);

        is_slice = wait.stop != NULL && left_ms > STOPPABLE_SLICE_MS;
        scope->wait_ms = is_slice ? STOPPABLE_SLICE_MS : left_ms;
        status = try_opening(plan, scope);
    } while ((status == HF_BUSY && is_slice) || (status == HF_RETRY && conflicts++ < CONFLICTS_MAX));
    return status;
}

static int run_work(const hf__plan *plan, hf__scope *scope)
{
    hf_error *err = &plan->session->err;

    if (plan->work == NULL)
        return hf__fail(
            err, HF_MISMATCH,
            "the store has this period of \"%.100s\" as done, but this database has no mark of it; give each "
            "database its own key. After a restore, `holdfast forget` lets the period run again",
            plan->options.key);
    int64_t begun_us = hf__now_us();
    int     status = hf__tx_work_run(plan->session, scope, plan->work, plan->arg);
    hf__wait_exclude(plan->wait, begun_us);
    if (status == HF_OK && plan->options.every != NULL && scope->result.len >= HF_RESULT_MAX)
        return hf__fail(err, HF_EINVALID, "with `every`, a result must be shorter than %d bytes, but this one has %zu",
                        HF_RESULT_MAX, scope->result.len);
    return status;
}

static int set_outcome(const hf__plan *plan, const hf__scope *scope)
{
    if (scope->result.failed)
        return hf__session_out_of_memory(plan->session);
    if (plan->outcome == NULL)
        return HF_OK;
    plan->outcome->ran = !scope->is_done;
    return hf__tx_result_decode(&scope->result, plan->outcome, &plan->session->err);
}

static int commit(const hf__plan *plan, hf__scope *scope)
{
    hf__session *session = plan->session;

    scope->wait_ms = hf__wait_left_in_database_ms(*plan->wait);
    int status = plan->dialect->commit(scope);
    session->has_committed = status == HF_OK;
    if (status != HF_OK && session->reply.failed)
        hf__session_note_take_over(session, &session->reply.error, &session->err);
    return status;
}

/* The outcome is set first, so that nothing can fail after the commit. */
static int work_and_commit(const hf__plan *plan, hf__scope *scope)
{
    int status = run_work(plan, scope);

    if (status == HF_OK)
        status = set_outcome(plan, scope);
    return status == HF_OK ? commit(plan, scope) : status;
}

int hf__tx_attempt(const hf__plan *plan, hf__stamps stamps, hf__buffer *result)
{
    hf__scope scope = {.session = plan->session, .stamps = stamps, .mark = plan->mark};
    int       status = hf__session_require_idle(plan->session); /* the wait for the locks may have been long */

    if (plan->count > 0)
        hf__names_show(scope.awaited, plan->names, plan->count);
    else if (plan->options.every != NULL)
        hf__names_show(scope.awaited, &plan->options.key, 1);
    if (status == HF_OK)
        status = open_scope(plan, &scope);
    if (status == HF_OK) {
        status = scope.is_done ? set_outcome(plan, &scope) : work_and_commit(plan, &scope);
        if (status != HF_OK || scope.is_done)
            plan->dialect->roll_back(plan->session);
    }
    if (scope.blocked.len > 0)
        hf__end_silent_holders(plan->session, scope.blocked.bytes, scope.awaited, &plan->session->err);
    hf__buffer_finish(&scope.blocked);
    hf__buffer_finish(&scope.sql);
    *result = scope.result;
    return status;
}

/* SPDX-License-Identifier: MIT */
/* See attempt_reply.h. */
#include "core/machines/attempt_reply.h"

#include "base/error.h"
#include "base/name.h"
#include "core/client/client.h"
#include "core/client/local_queue.h"
#include "core/client/lock.h"

static int fail_removed(const hf_lock *lock, hf_error *err)
{
    char name[HF_SHOWN_NAME];

    return hf__fail(err, HF_CANCELLED, "the waiter for \"%s\" was removed by force (holdfast break, hf_break)",
                    hf__name_show(lock->name, lock->name_len, name, sizeof name));
}

/* A granted claim needs another attempt, which counts its try or extends its lease. */
static bool is_provisional(const hf__acquire *a)
{
    return hf__claim_lease_is_short(a) ||
           (a->held->once != NULL && a->held->once->terms.counted != a->lock->terms.counted);
}

enum hf__next hf__claim_send_final_attempt(hf__acquire *a, int64_t now_us)
{
    if (now_us >= a->budget_us)
        return hf__claim_out_of_time(a, now_us);
    if (a->held->once != NULL)
        a->held->once->terms.counted = a->lock->terms.counted;
    a->held->claim.lease_ms = hf__lock_lease_ms(a->lock);
    a->place_until_us = 0;
    return hf__claim_send_attempt(a, now_us);
}

static enum hf__next on_granted(hf__acquire *a, int64_t now_us)
{
    a->needs_undo = true;
    if (a->lock->client->closed)
        return hf__claim_on_closed(a, now_us);
    if (is_provisional(a))
        return hf__claim_send_final_attempt(a, now_us);
    return hf__claim_activate(a, &a->request.verdict, hf__claim_succeed, now_us);
}

/* The store has removed the claim (contract 15). Only an attempt that is still on its way could bring it back. */
enum hf__next hf__claim_on_marked(hf__acquire *a, const char *period, int64_t now_us)
{
    a->needs_undo = a->held->not_after_us != 0 || a->request.attempt.unanswered;
    a->status = hf__mark_report(&a->mark, a->lock, period, &a->err);
    hf__local_queue_dissolve(a);
    return hf__claim_give_up(a, now_us);
}

enum hf__next hf__claim_on_attempt_reply(hf__acquire *a, int64_t now_us)
{
    hf__claim_forget_place(a);
    if (a->request.status == HF_CANCELLED) { /* contract 14 */
        a->status = fail_removed(a->lock, &a->err);
        return hf__claim_give_up(a, now_us);
    }
    if (a->request.status != HF_OK)
        return hf__claim_on_failed(a, now_us);
    switch (a->request.verdict.answer) {
    case HF_GRANTED:
        return on_granted(a, now_us);
    case HF_MARKED:
        return hf__claim_on_marked(a, NULL, now_us);
    case HF_CONFLICTED:
        a->err = a->request.err;
        a->err.status = a->status = HF_ECONFLICT;
        return hf__claim_give_up(a, now_us);
    default:
        return hf__claim_on_refused(a, now_us);
    }
}

/* SPDX-License-Identifier: MIT */
/* See rules.h. */
#include "stores/kubernetes/record/rules.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/error.h"
#include "base/id.h"
#include "base/name.h"
#include "base/request.h"
#include "base/time/clock.h"
#include "stores/kubernetes/record/crowd.h"
#include "stores/kubernetes/record/format.h"
#include "stores/shared/note.h"

#define RENEWALS_PER_LEASE 3
#define QUIET_MAX_MS 5000  /* how long waiters leave the record to a holder whose renewal is overdue */
#define QUIET_AGAIN_MS 500 /* how often they look whether that renewal has come */

static int out_of_memory(hf__change *change)
{
    return hf__fail(&change->request->err, HF_EEXHAUSTED, "out of memory for a lock's record");
}

static hf__record_claim *find_live(const hf__change *change, const hf_claim *claim)
{
    hf__record_claim *own = hf__record_find(&change->record, &claim->id);

    return own != NULL && own->state == HF__CLAIM_LIVE ? own : NULL;
}

static void remove_claim(hf__change *change, hf__record_claim *claim)
{
    hf__record_remove(&change->record, claim);
    change->write = true;
}

/* Returns the lease that the claim now has for certain. */
static int64_t extend(hf__change *change, hf__record_claim *claim, int64_t lease_ms)
{
    hf__term_extend(&claim->term, lease_ms, &change->at);
    change->write = true;
    return MAX(lease_ms, hf__term_at_least_ms(&claim->term, &change->at));
}

/* ---- Marks ------------------------------------------------------------------------------------------------------- */

static int write_mark(hf__change *change, const hf__record_claim *own)
{
    const hf_request *request = change->request;
    hf__record       *record = &change->record;
    size_t            result_len = hf__mark_result_len(request);
    void             *result = malloc(result_len + 1);
    hf__stored_mark   mark = {.claim = own->id, .result = result};

    if (result == NULL)
        return out_of_memory(change);
    memcpy(result, hf__mark_result(request), result_len);
    memcpy(mark.digest, request->claim->once->digest, HF_DIGEST_SIZE);
    mark.info = (hf_mark){.done = hf__request_completes(request),
                          .tries = hf__mark_tries_with(hf__record_mark(record), request->claim),
                          .fence = request->claim->fence,
                          .result_len = result_len,
                          .holder = own->holder};
    hf__replace_note(&mark.info.holder, request);
    mark.info.holder.since_ms = change->at.likely_us / HF_US_PER_MS;
    hf__record_remove_mark(record);
    record->mark = mark;
    record->mark_term = hf__term_new(hf__mark_lifetime_ms(request), &change->at);
    record->has_mark = change->write = true;
    return HF_OK;
}

/* Contract 23. `holder` is the claim if it is granted, else NULL. */
static int end_try(hf__change *change, const hf__record_claim *holder)
{
    hf__record *record = &change->record;
    int64_t     tries = hf__mark_tries_after(hf__record_mark(record), change->request, holder != NULL);

    if (tries == HF__MARK_UNCHANGED)
        return HF_OK;
    if (!record->has_mark)
        return write_mark(change, holder);
    record->mark.info.tries = tries;
    hf__replace_note(&record->mark.info.holder, change->request);
    if (tries == 0)
        hf__record_remove_mark(record);
    else if (change->request->release.try_end == HF_TRY_FAILED)
        record->mark_term = hf__term_new(hf__mark_lifetime_ms(change->request), &change->at);
    else
        record->mark.claim = (hf_id){{0}};
    change->write = true;
    return HF_OK;
}

/* ---- Attempts ---------------------------------------------------------------------------------------------------- */

/* Neither the server's second nor the serial falls when a record is deleted, and the serial rises with each write. The
 * second makes up for the serials that a server loses when it is restored from a backup. */
static int64_t draw_ticket(hf__record *record, const hf__moment *at)
{
    int64_t floor = at->earliest_us / HF_US_PER_S * HF_US_PER_S + record->serial;

    return record->ticket = MAX(record->ticket + 1, floor);
}

static hf_holder describe_caller(const hf__change *change)
{
    const hf_store_env *env = change->env;
    hf_holder           caller = {.pid = env->pid, .since_ms = change->since_ms};

    if (caller.since_ms == 0)
        caller.since_ms = change->at.likely_us / HF_US_PER_MS;
    snprintf(caller.host, sizeof caller.host, "%s", env->host);
    snprintf(caller.program, sizeof caller.program, "%s", env->program);
    snprintf(caller.note, sizeof caller.note, "%s", hf__claim_note(change->request->claim, env));
    return caller;
}

static int enqueue(hf__change *change)
{
    const hf_claim     *claim = change->request->claim;
    const hf_store_env *env = change->env;
    hf__record_claim    own = {.id = claim->id,
                               .kind = claim->kind,
                               .mode = claim->mode,
                               .limit = claim->limit,
                               .weight = claim->mode == HF_MODE_COUNTED ? claim->weight : 1,
                               .ticket = draw_ticket(&change->record, &change->at),
                               .renewed = claim->lease_ms == env->watchdog_ms,
                               .holder = describe_caller(change)};
    char                name[128];

    if (!hf__record_append(&change->record, &own))
        return out_of_memory(change);
    if (hf__record_claims_bytes(&change->record) <= HF__RECORD_CLAIMS_MAX_BYTES)
        return HF_OK;
    return hf__fail(&change->request->err, HF_EEXHAUSTED,
                    "'%s' has %zu holders and waiters, and its record on the server has no room for more; spread them "
                    "over several names, or use another store",
                    hf__name_show(claim->name, claim->name_len, name, sizeof name), change->record.count - 1);
}

/* Each write of a waiter can make a holder's renewal lose its race. A renewal is due after a third of the lease, so it
 * is in trouble after half. */
static bool renewal_is_overdue(const hf__change *change)
{
    for (size_t i = 0; i < change->record.count; i++) {
        const hf__record_claim *claim = &change->record.claims[i];
        int64_t                 overdue_ms = claim->term.span_ms / 2 - hf__term_left_ms(&claim->term, &change->at);
        if (claim->held && claim->renewed && claim->state == HF__CLAIM_LIVE && overdue_ms > 0 &&
            overdue_ms < QUIET_MAX_MS)
            return true;
    }
    return false;
}

static void refuse(hf__change *change, const hf__standing *standing, bool queued)
{
    hf_verdict *verdict = &change->request->verdict;

    verdict->place = queued ? standing->place : 0;
    verdict->again_ms = standing->again_ms;
    if (change->request->attempt.queue)
        verdict->again_ms = MIN(verdict->again_ms, change->request->claim->lease_ms / RENEWALS_PER_LEASE);
    verdict->holder = standing->first->holder;
    verdict->holder.left_ms = hf__term_left_ms(&standing->first->term, &change->at);
}

/* Makes a refused claim poll after at most poll_ms, unless that is 0. The time is random, and ignores the expiry of
 * other claims, so that the waiters do not all come at once. */
static void poll_after(hf__change *change, int64_t poll_ms, const hf_holder *waiter)
{
    hf_verdict *verdict = &change->request->verdict;

    if (poll_ms == 0)
        return;
    poll_ms = MIN(poll_ms, change->request->claim->lease_ms / RENEWALS_PER_LEASE);
    verdict->again_ms = poll_ms - hf__random_below(poll_ms / 4 + 1);
    change->polls = true;
    change->since_ms = waiter->since_ms;
}

/* Refuses a claim that must wait outside the queue. One that is there already gives way to other writers. */
static bool keep_outside(hf__change *change, const hf__standing *standing)
{
    const hf_claim *claim = change->request->claim;
    hf_holder       caller = describe_caller(change);
    int64_t         poll_ms = claim->fair ? 0 : hf__crowd_outside_ms(&change->record, &caller, claim->lease_ms);

    if (!claim->fair && change->since_ms != 0 && (change->races > 0 || renewal_is_overdue(change)))
        poll_ms = HF__CROWD_POLL_MAX_MS;
    if (poll_ms == 0)
        return false;
    refuse(change, standing, false);
    poll_after(change, poll_ms, &caller);
    change->write = false;
    return true;
}

/* Refuses a claim without a write, if there is a reason to spare one. */
static bool refuse_unwritten(hf__change *change, const hf__record_claim *own, const hf__standing *standing)
{
    hf_request *request = change->request;
    int64_t     left_ms = own != NULL ? hf__term_left_ms(&own->term, &change->at) : 0;
    int64_t     poll_ms = own != NULL ? hf__crowd_poll_ms(&change->record, own, &change->at) : 0;
    int64_t     lease_ms = request->claim->lease_ms;
    int64_t     next_ms = poll_ms > 0 ? MIN(poll_ms, lease_ms / RENEWALS_PER_LEASE) : lease_ms / RENEWALS_PER_LEASE;
    bool        needless = own != NULL ? left_ms - next_ms > lease_ms / 2 : !request->attempt.queue;
    bool        quiet = renewal_is_overdue(change);

    if (!needless && !quiet)
        return false;
    refuse(change, standing, own != NULL);
    request->verdict.lease_ms = left_ms;
    if (poll_ms > 0)
        poll_after(change, poll_ms, &own->holder);
    else if (quiet)
        request->verdict.again_ms = MIN(request->verdict.again_ms, QUIET_AGAIN_MS);
    if (quiet || poll_ms > 0) /* the waiters that watch remove what has expired */
        change->write = false;
    return true;
}

/* Renews the claim's entry, or adds one, and answers by its place. */
static int admit(hf__change *change, hf__record_claim *own, hf__demand demand)
{
    hf_request  *request = change->request;
    hf__record  *record = &change->record;
    hf__standing standing;
    int          status = own == NULL ? enqueue(change) : HF_OK;

    if (status != HF_OK)
        return status;
    own = hf__record_find(record, &request->claim->id);
    request->verdict.lease_ms = extend(change, own, request->claim->lease_ms);
    standing = hf__record_standing(record, own, demand, &change->at);
    if (standing.place > 0) {
        refuse(change, &standing, true);
        poll_after(change, hf__crowd_poll_ms(record, own, &change->at), &own->holder);
        return HF_OK;
    }
    request->verdict.answer = HF_GRANTED;
    request->verdict.fence = own->ticket;
    request->attempt.tries = hf__mark_tries_with(hf__record_mark(record), request->claim);
    return hf__mark_must_count(hf__record_mark(record), request->claim) ? write_mark(change, own) : HF_OK;
}

/* Only its client's repeated attempt or release removes what is left of a claim that has lost its place. */
static int clear_remains(hf__change *change)
{
    hf_request       *request = change->request;
    hf__record_claim *own = hf__record_find(&change->record, &request->claim->id);

    if (own == NULL || own->state == HF__CLAIM_LIVE)
        return HF_OK;
    if (own->state == HF__CLAIM_KEPT)
        return hf__fail(&request->err, HF_EUNREACHABLE, "the claim was released");
    if (own->state == HF__CLAIM_BROKEN && request->attempt.place_until_us != 0)
        return hf__fail(&request->err, HF_CANCELLED, "the claim was broken while it waited");
    remove_claim(change, own);
    return HF_OK;
}

static int attempt(hf__change *change)
{
    hf_request       *request = change->request;
    hf__demand        demand = hf__claim_demand(request->claim);
    int               status = clear_remains(change);
    hf__record_claim *own = find_live(change, request->claim);
    hf__standing      standing = hf__record_standing(&change->record, own, demand, &change->at);

    if (status != HF_OK)
        return status;
    if (hf__mark_refuses(hf__record_mark(&change->record), request->claim, standing.place == 0)) {
        request->verdict.answer = HF_MARKED;
        if (own != NULL)
            remove_claim(change, own);
        return HF_OK;
    }
    if (own == NULL && standing.first != NULL &&
        hf__demands_conflict(hf__record_claim_demand(standing.first), demand)) {
        hf__answer_conflict(request, hf__record_claim_demand(standing.first));
        return HF_OK;
    }
    if (standing.place > 0 && own == NULL && request->attempt.queue && keep_outside(change, &standing))
        return HF_OK;
    if (standing.place > 0 && refuse_unwritten(change, own, &standing))
        return HF_OK;
    return admit(change, own, demand);
}

/* ---- The other requests ------------------------------------------------------------------------------------------ */

static void release_claim(hf__change *change, hf__record_claim *own)
{
    const hf_request *request = change->request;
    bool              live = own->state == HF__CLAIM_LIVE;

    if (own->state == HF__CLAIM_KEPT && request->release.keep_ms > 0)
        return;
    change->write = true;
    if (live && own->held && request->release.keep_ms > 0) {
        own->state = HF__CLAIM_KEPT;
        own->detached = false;
        own->term = hf__term_new(request->release.keep_ms, &change->at);
    } else if (live && request->release.to_shared) {
        own->mode = HF_MODE_SHARED;
    } else {
        remove_claim(change, own);
    }
}

/* Contract 3: an unanswered attempt can replace only the version that it has read, so any write disarms it. */
static int release(hf__change *change)
{
    hf_request             *request = change->request;
    hf__record_claim       *own = hf__record_find(&change->record, &request->claim->id);
    const hf__record_claim *holder = own != NULL && own->state == HF__CLAIM_LIVE && own->held ? own : NULL;
    int                     status = HF_OK;

    if (request->release.complete && holder != NULL)
        status = write_mark(change, holder);
    else if (!request->release.complete && request->release.try_end != HF_TRY_NONE)
        status = end_try(change, holder);
    if (request->release.complete)
        request->verdict.found = hf__mark_done_by(hf__record_mark(&change->record), request->claim);
    else
        request->verdict.found =
            own != NULL ? own->state == HF__CLAIM_LIVE || own->state == HF__CLAIM_KEPT : change->may_be_done;
    if (own != NULL)
        release_claim(change, own);
    if (request->release.unanswered && change->record.envelope != NULL)
        change->write = true;
    return status;
}

static int renew(hf__change *change)
{
    hf_renewal       *renewal = change->renewal;
    hf__record_claim *own = find_live(change, renewal->claim);

    change->write = false;
    if (own == NULL || !own->held) {
        renewal->answer = HF_RENEWAL_GONE;
    } else if (renewal->lease_ms == 0) {
        renewal->answer = HF_RENEWAL_HELD;
    } else {
        renewal->answer = HF_RENEWAL_RENEWED;
        extend(change, own, renewal->lease_ms);
    }
    return HF_OK;
}

static int detach(hf__change *change)
{
    hf_request       *request = change->request;
    hf__record_claim *own = find_live(change, request->claim);

    if (own == NULL || !own->held)
        return HF_OK;
    own->detached = true;
    own->renewed = false;
    request->verdict.found = true;
    request->verdict.lease_ms = extend(change, own, request->claim->lease_ms);
    return HF_OK;
}

/* A read proves up to two seconds less than is left. If that is most of it, a write proves the rest. */
static int attach(hf__change *change)
{
    hf_request       *request = change->request;
    hf__record_claim *own = find_live(change, request->claim);
    int64_t           likely_ms;

    change->write = false;
    request->verdict.found = own != NULL && own->detached;
    if (!request->verdict.found)
        return HF_OK;
    likely_ms = hf__term_left_ms(&own->term, &change->at);
    request->verdict.lease_ms = hf__term_at_least_ms(&own->term, &change->at);
    if (request->verdict.lease_ms < likely_ms / 2)
        request->verdict.lease_ms = extend(change, own, likely_ms);
    return HF_OK;
}

/* `id` is NULL for all grants. */
static bool is_to_break(const hf__record_claim *claim, const hf_id *id)
{
    if (claim->state == HF__CLAIM_BROKEN)
        return false;
    return id != NULL ? hf__id_equal(&claim->id, id) : claim->held || claim->state != HF__CLAIM_LIVE;
}

static int forget(hf__change *change, const hf_id *id)
{
    const hf__record_claim *own = hf__record_find(&change->record, id);

    change->request->verdict.found = own != NULL && own->state == HF__CLAIM_LIVE && own->held;
    if (change->request->verdict.found && change->record.has_mark) {
        hf__record_remove_mark(&change->record);
        change->write = true;
    }
    return HF_OK;
}

static int break_claims(hf__change *change)
{
    hf_request *request = change->request;
    hf__record *record = &change->record;
    hf_id       id;

    if (request->breaking.claim_hex != NULL && !hf__id_parse(&id, request->breaking.claim_hex))
        return hf__fail(&request->err, HF_EINVALID, "invalid claim id");
    if (request->breaking.forgets)
        return forget(change, &id);
    if (change->may_be_done) /* a second break would hit the next holder */
        return hf__fail(&request->err, HF_EUNREACHABLE, "the reply to the break was lost; look who holds the name now");
    for (size_t i = record->count; i-- > 0;) {
        hf__record_claim *claim = &record->claims[i];
        if (!is_to_break(claim, request->breaking.claim_hex != NULL ? &id : NULL))
            continue;
        request->verdict.removed++;
        if (claim->state == HF__CLAIM_LIVE && !claim->detached)
            claim->state = HF__CLAIM_BROKEN;
        else
            hf__record_remove(record, claim);
    }
    change->write = request->verdict.removed > 0;
    return HF_OK;
}

int hf__change_apply(hf__change *change)
{
    static int (*const rules[])(hf__change *) = {
        [HF_VERB_ATTEMPT] = attempt,    [HF_VERB_RELEASE] = release, [HF_VERB_RENEW] = renew,
        [HF_VERB_BREAK] = break_claims, [HF_VERB_DETACH] = detach,   [HF_VERB_ATTACH] = attach,
    };
    int status;

    change->request->verdict = (hf_verdict){.answer = HF_REFUSED};
    change->polls = false;
    status = rules[change->request->verb](change);
    hf__record_settle(&change->record);
    return status;
}

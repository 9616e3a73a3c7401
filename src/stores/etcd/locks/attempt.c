/* SPDX-License-Identifier: MIT */
/*
 * The attempt. One transaction creates the claim's key and reads the queue. A claim that has its key only reads.
 *
 * The fence is the revision of the reply that admits the claim, as in Go's concurrency.Mutex. The key's own revision
 * could be lower than the fence of a Go client that held the lock meanwhile.
 *
 * A holder that had to wait writes its fence into its key only 100 ms after the grant. Until then, a listing may show a
 * lower fence than the holder has.
 */
#include <sys/param.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "stores/etcd/locks/locks.h"
#include "stores/etcd/locks/once.h"
#include "stores/etcd/locks/stay.h"
#include "stores/etcd/session/lease.h"
#include "stores/etcd/session/overdue.h"
#include "stores/etcd/session/session.h"

#define AGAIN INT32_MAX /* in place of a status: the attempt needs another round */
#define ATTEMPTS_PER_LEASE 3
#define OVERDUE_POLL_MS 1000

/* A holder that had to wait is renewed after this time, which writes its fence into its key for hf_list(). Doing so at
 * once would add a disk write to every hand-over. */
#define PUBLISH_MS 100

typedef struct attempt {
    hf__etcd_op     *op;
    hf_request      *request;
    hf__etcd_key     prefix;
    hf__etcd_session session;
    hf__etcd_claim  *claim;
    bool             tentative; /* the claim does not join if it might have to leave again at once */
    int64_t          revision;  /* of this round's reply */
    hf__etcd_mark    mark;
} attempt;

/* Provides a session, and a live claim of that session. */
static int prepare(attempt *a)
{
    int status = hf__etcd_session_ensure(a->op, &a->session);

    if (status != HF_OK || (hf__etcd_claim_is_live(a->claim) && a->claim->lease == a->session.lease.id))
        return status;
    if (a->claim != NULL && (status = hf__etcd_claim_remove(a->op, a->claim, NULL)) != HF_OK)
        return status;
    hf__etcd_claim_return(a->op, a->claim);
    a->claim = hf__etcd_claim_new(a->op->etcd, a->request->claim, a->session.lease.id);
    return a->claim != NULL ? HF_OK : hf__etcd_no_memory(a->op);
}

static void add_reads(attempt *a, hf__etcd_branch branch)
{
    hf__buffer *txn = &a->op->call.request;

    hf__etcd_get_range(txn, branch, &(hf__etcd_range){.prefix = a->prefix.text, .max_created = a->claim->created});
    if (a->request->claim->once != NULL)
        hf__etcd_get(txn, branch, a->mark.key.text);
}

/* A repeated put keeps the key's place in the queue, so usually the guard is the only condition. */
static void add_join(attempt *a)
{
    hf__buffer *txn = &a->op->call.request;
    const char *guard = a->op->etcd->guard_key.text;
    bool        only_if_free = a->tentative && !a->request->attempt.queue;
    bool        only_if_unmarked = a->tentative && a->request->claim->once != NULL;

    if (only_if_unmarked) {
        hf__etcd_if_created(txn, a->mark.key.text, 0);
        only_if_free |= hf__etcd_add_first_try(a->op, a->request->claim, &a->mark);
    }
    hf__etcd_if_modified(txn, guard, a->session.guard);
    if (only_if_free)
        hf__etcd_if_empty(txn, a->prefix.text);

    hf__etcd_put_value(txn, a->claim->key, a->claim->lease, &a->claim->value);
    if (!only_if_free && !only_if_unmarked)
        return;
    add_reads(a, HF__ELSE);
    hf__etcd_get(txn, HF__ELSE, guard);
}

/* etcd may execute a transaction and then answer that its database is full. */
static void record_join(attempt *a, int status)
{
    const hf__etcd_call *call = &a->op->call;

    a->claim->join_in_doubt |= call->in_doubt;
    a->claim->may_exist |= call->in_doubt || status == HF_EEXHAUSTED;
    if (hf__etcd_succeeded(call->reply))
        a->claim->created = a->claim->modified = hf__etcd_revision(call->reply);
}

/* Joins the queue if the claim has no key yet. Reads the queue and the mark. */
static int join_and_read(attempt *a)
{
    hf__etcd_op *op = a->op;
    hf__bytes    reply, range;
    bool         joins = a->claim->created == 0;
    int          status;

    if (joins)
        add_join(a);
    add_reads(a, HF__THEN);
    status = hf__etcd_commit(op);
    if (joins)
        record_join(a, status);
    if (status != HF_OK)
        return status;
    reply = op->call.reply;
    a->revision = hf__etcd_revision(reply);
    range = hf__etcd_next_range(&reply);
    if (a->request->claim->once != NULL)
        hf__etcd_mark_read(&a->mark, hf__etcd_next_get(&reply));
    if (!hf__etcd_succeeded(op->call.reply) && hf__etcd_next_get(&reply).modified != a->session.guard) {
        hf__etcd_session_guard_lost(op->etcd, a->session.guard);
        return AGAIN;
    }
    return hf__etcd_queue_read(&op->queue, range, a->prefix.text) ? HF_OK : hf__etcd_no_memory(op);
}

/* Returns the entry of the claim's key. Without one, returns the entry that the claim would have if it joined now. */
static const hf__etcd_entry *own_entry(attempt *a)
{
    hf__etcd_entry *entry = a->op->queue.entries, *end = entry + a->op->queue.count;
    const char     *suffix = a->claim->key + strlen(a->prefix.text);

    while (entry < end && strcmp(entry->suffix, suffix) != 0)
        entry++;
    if (entry == end) {
        *entry = (hf__etcd_entry){.value = a->claim->value};
    } else {
        a->claim->created = entry->created;
        a->claim->modified = entry->modified;
    }
    return entry;
}

/* The key is gone. If its session still lives, an operator has removed it (contract 14). */
static int handle_missing_key(attempt *a)
{
    int status = hf__etcd_session_renew(a->op, true);

    if (status != HF_OK)
        return status;
    a->claim->expires_us = 0;
    if (hf__etcd_session_now(a->op->etcd).lease.id == a->claim->lease &&
        hf__now_us() < a->request->attempt.place_until_us)
        return hf__fail(a->op->call.err, HF_CANCELLED, "the waiter was removed");
    return AGAIN;
}

/* A restore has brought back an earlier claim's key, whose place this claim must not inherit. */
static int replace_leftover(attempt *a)
{
    a->claim->expires_us = 0;
    return AGAIN;
}

/* Returns whether an earlier verdict has queued or granted the claim. */
static bool has_place(const attempt *a)
{
    return a->claim->blocker.revision != 0 || a->claim->value.fence != 0;
}

/* The answer stands even if the delete fails, because the timer repeats it. */
static int withdraw(attempt *a, int answer)
{
    (void)hf__etcd_claim_remove(a->op, a->claim, NULL);
    a->request->verdict.answer = answer;
    return HF_OK;
}

static int report_conflict(attempt *a, const hf__etcd_value *other)
{
    withdraw(a, HF_CONFLICTED);
    hf__answer_conflict(a->request, hf__etcd_demand(other));
    return HF_OK;
}

/* No event tells the first waiter that a key before it has become overdue. */
static int64_t until_overdue_ms(const hf__etcd_entry *entries, const hf__etcd_entry *own, int64_t max_ms)
{
    for (const hf__etcd_entry *entry = entries; entry < own; entry++)
        if (entry->value.end_ms != 0)
            max_ms = MIN(max_ms, entry->value.holder.left_ms + OVERDUE_POLL_MS);
    return max_ms;
}

static int64_t renewal_ms(const attempt *a)
{
    return MIN(a->request->claim->lease_ms, a->session.lease.ttl_ms) / ATTEMPTS_PER_LEASE;
}

static int refuse(attempt *a, const hf__etcd_entry *own, size_t place)
{
    const hf__etcd_value *first = &a->op->queue.entries[0].value;
    hf_verdict           *verdict = &a->request->verdict;
    int64_t               lease_ms = a->request->claim->lease_ms;

    verdict->holder = first->holder;
    verdict->again_ms = renewal_ms(a);
    if (first->holder.left_ms > 0 && (!a->request->attempt.queue || first->state == HF__ETCD_KEPT))
        verdict->again_ms = MIN(verdict->again_ms, first->holder.left_ms);
    if (!a->request->attempt.queue && !has_place(a))
        return withdraw(a, HF_REFUSED);
    if (place == 1)
        verdict->again_ms = until_overdue_ms(a->op->queue.entries, own, verdict->again_ms);
    verdict->place = (int64_t)place;
    verdict->lease_ms = hf__etcd_claim_extend(a->op, a->claim, &a->session, lease_ms);
    a->claim->blocker = hf__etcd_blocker_of(a->op->queue.entries, own);
    a->claim->blocker.revision = a->revision;
    hf__etcd_stay_prepare(a->op, a->request->claim, a->claim, own, &a->mark);
    return HF_OK;
}

/* Claims that enter together would read the same revision, so each of them writes to get its own. */
static int draw_fence(attempt *a, bool *found)
{
    hf__etcd_claim *claim = a->claim;
    int             status = HF_OK;

    if (claim->value.mode != HF_MODE_EXCLUSIVE && claim->created != a->revision) {
        status = hf__etcd_claim_write(a->op, claim, &claim->value, claim->lease, found);
        a->revision = claim->modified;
    }
    if (*found) {
        claim->value.fence = a->revision;
        claim->outdated = claim->modified != a->revision;
    }
    return status;
}

static int grant(attempt *a)
{
    hf_verdict     *verdict = &a->request->verdict;
    hf__etcd_claim *claim = a->claim;
    bool            found = true;
    int             status = HF_OK;

    if (a->request->claim->once != NULL)
        status = hf__etcd_count_try(a->op, a->request->claim, claim, &a->mark, &found);
    if (claim->value.fence == 0 && status == HF_OK && found)
        status = draw_fence(a, &found);
    if (status != HF_OK || !found)
        return status != HF_OK ? status : AGAIN;
    a->request->attempt.tries = claim->value.tries;
    verdict->answer = HF_GRANTED;
    verdict->fence = claim->value.fence;
    verdict->lease_ms = hf__etcd_claim_extend(a->op, claim, &a->session, a->request->claim->lease_ms);
    verdict->again_ms = claim->outdated ? PUBLISH_MS : hf__etcd_claim_again_ms(claim, &a->session);
    return HF_OK;
}

/* Returns HF_OK if neither the mark nor a claim is overdue. */
static int remove_overdue(attempt *a)
{
    hf__etcd_op *op = a->op;
    hf__etcd_key key;
    bool         found = hf__etcd_is_overdue(op, &a->mark.value);
    int          status = found ? hf__etcd_delete_unchanged(op, a->mark.key.text, a->mark.modified) : HF_OK;

    for (size_t i = 0; i < op->queue.count && status == HF_OK; i++) {
        const hf__etcd_entry *entry = &op->queue.entries[i];
        if (!hf__etcd_is_overdue(op, &entry->value))
            continue;
        found = true;
        hf__etcd_claim_key(&key, op->etcd->config.folder, a->request->claim->name, entry->suffix);
        status = hf__etcd_delete_unchanged(op, key.text, entry->modified);
    }
    return status == HF_OK && found ? AGAIN : status;
}

static int decide(attempt *a)
{
    const hf__etcd_entry *entries = a->op->queue.entries, *own = own_entry(a);
    const hf__etcd_value *conflict = has_place(a) ? NULL : hf__etcd_conflict(entries, own);
    size_t                count = (size_t)(own - entries) + 1, place = count - hf__etcd_holders(entries, count);
    int                   status;

    if (hf__etcd_session_now(a->op->etcd).lease.id != a->claim->lease)
        return AGAIN;
    if (a->claim->created != own->created)
        return handle_missing_key(a);
    if (own->created != 0 && own->created <= a->claim->made_at)
        return replace_leftover(a);
    if ((status = remove_overdue(a)) != HF_OK)
        return status;
    if (a->request->claim->once != NULL && hf__etcd_mark_answers(&a->mark, a->request, place == 0))
        return withdraw(a, HF_MARKED);
    if (conflict != NULL)
        return report_conflict(a, conflict);
    if (own->created == 0 && (place == 0 || a->request->attempt.queue))
        return AGAIN;
    return place == 0 ? grant(a) : refuse(a, own, place);
}

static int run_round(attempt *a)
{
    hf_verdict *verdict = &a->request->verdict;
    int         status = prepare(a);

    if (status != HF_OK || (status = hf__etcd_stay(a->op, a->request, a->claim)) != HF_OK)
        return status;
    if (a->request->attempt.stayed) {
        verdict->again_ms = renewal_ms(a);
        verdict->lease_ms = hf__etcd_claim_extend(a->op, a->claim, &a->session, a->request->claim->lease_ms);
        return HF_OK;
    }
    status = join_and_read(a);
    return status == HF_OK ? decide(a) : status;
}

static int read_without_claim(attempt *a)
{
    hf__etcd_op *op = a->op;
    int          status;

    hf__etcd_get_range(&op->call.request, HF__THEN, &(hf__etcd_range){.prefix = a->prefix.text});
    hf__etcd_get(&op->call.request, HF__THEN, a->mark.key.text);
    if ((status = hf__etcd_commit(op)) != HF_OK)
        return status;
    hf__bytes reply = op->call.reply, range = hf__etcd_next_range(&reply);
    hf__etcd_mark_read(&a->mark, hf__etcd_next_get(&reply));
    return hf__etcd_queue_read(&op->queue, range, a->prefix.text) ? HF_OK : hf__etcd_no_memory(op);
}

/* Contract 38. On a free name, such a claim needs no key. Returns AGAIN if it must join after all. */
static int grant_for_a_moment(attempt *a)
{
    hf_request            *request = a->request;
    int                    status = read_without_claim(a);
    const hf__stored_mark *mark = a->mark.modified != 0 ? &a->mark.stored : NULL;
    bool                   written = true;

    if (status != HF_OK)
        return status;
    if (a->op->queue.count > 0 || hf__etcd_is_overdue(a->op, &a->mark.value))
        return AGAIN;
    if (hf__etcd_mark_answers(&a->mark, request, true)) {
        request->verdict.answer = HF_MARKED;
        return HF_OK;
    }
    if (hf__mark_must_count(mark, request->claim))
        status = hf__etcd_count_keyless_try(a->op, request->claim, a->prefix.text, &a->mark, &written);
    if (status != HF_OK || !written)
        return status != HF_OK ? status : AGAIN;
    request->attempt.tries = hf__mark_tries_with(mark, request->claim);
    request->verdict = (hf_verdict){.answer = HF_GRANTED, .lease_ms = request->claim->lease_ms};
    request->attempt.released = true;
    return HF_OK;
}

static int run_rounds(attempt *a)
{
    int status;

    if (a->claim != NULL && a->claim->value.state == HF__ETCD_KEPT)
        return hf__fail(a->op->call.err, HF_CANCELLED, "the claim has been released");
    if (a->claim == NULL && a->request->attempt.momentary && (status = grant_for_a_moment(a)) != AGAIN)
        return status;
    do {
        status = run_round(a);
        a->tentative = false;
    } while (status == AGAIN || hf__etcd_forget_gone_lease(a->op, status));
    return status;
}

int hf__etcd_attempt(hf__etcd_op *op, hf_request *request)
{
    const hf_claim *claim = request->claim;
    const char     *folder = op->etcd->config.folder;
    attempt         a = {.op = op, .request = request, .tentative = true};
    int             status;

    if (hf__etcd_is_reserved(folder, hf__bytes_of(hf__etcd_claim_key(&a.prefix, folder, claim->name, ""))))
        return hf__fail(op->call.err, HF_EINVALID, "on etcd, \"_holdfast\" and the names below it are reserved");
    if ((status = hf__claim_check_weight(claim, op->call.err)) != HF_OK)
        return status;
    hf__etcd_mark_key(&a.mark.key, folder, claim->name);
    if ((status = hf__etcd_claim_take(op, &claim->id, &a.claim)) == HF_OK)
        status = run_rounds(&a);
    hf__etcd_claim_return(op, a.claim);
    return status;
}

/* SPDX-License-Identifier: MIT */
/* The operations on a lock table, following the contract of <holdfast/store.h>. */
#include <stdlib.h>
#include <string.h>
#include <utlist.h>

#include "base/error.h"
#include "base/id.h"
#include "base/time/clock.h"
#include "stores/memory/lock_table.h"
#include "stores/memory/state.h"
#include "stores/shared/note.h"

#define RENEWALS_PER_LEASE 3 /* of a place in the queue */

/* A row that keep_ms or a closed client has left behind only waits for its expiry. */
static bool is_live(const claim_row *row, int64_t now_us)
{
    return row != NULL && row->expires_us > now_us && (row->store != NULL || row->detached);
}

static void expire_tombstones(lock_table *table, int64_t now_us)
{
    tombstone *entry, *next;

    DL_FOREACH_SAFE (table->tombstones, entry, next) {
        if (entry->until_us < now_us) {
            DL_DELETE(table->tombstones, entry);
            free(entry);
        }
    }
}

static bool has_tombstone(const lock_table *table, const hf_id *id)
{
    for (const tombstone *entry = table->tombstones; entry != nullptr; entry = entry->next)
        if (hf__id_equal(&entry->id, id))
            return true;
    return false;
}

static bool add_tombstone(lock_table *table, const hf_request *request)
{
    tombstone *entry = calloc(1, sizeof *entry);

    if (entry == NULL)
        return false;
    entry->id = request->claim->id;
    entry->until_us = request->not_after_us;
    DL_APPEND(table->tombstones, entry);
    return true;
}

static int64_t next_ticket(const lock_table *table, const lock_queue *queue)
{
    int64_t ticket = hf__wall_us();

    if (ticket <= queue->last_ticket)
        ticket = queue->last_ticket + 1;
    if (ticket <= table->ticket_floor)
        ticket = table->ticket_floor + 1;
    return ticket;
}

static void holder_fill(claim_row *row, const hf_claim *claim)
{
    const hf_store_env *env = row->store->base.env;

    strncpy(row->holder.host, env->host, sizeof row->holder.host - 1);
    strncpy(row->holder.program, env->program, sizeof row->holder.program - 1);
    strncpy(row->holder.note, hf__claim_note(claim, env), sizeof row->holder.note - 1);
    row->holder.pid = env->pid;
    row->holder.since_ms = hf__wall_us() / HF_US_PER_MS;
}

static claim_row *row_add(lock_table *table, lock_queue *queue, struct memory_store *store, const hf_claim *claim)
{
    claim_row *row = calloc(1, sizeof *row);

    if (row == NULL)
        return NULL;
    row->id = claim->id;
    row->store = store;
    row->mode = claim->mode;
    row->demand = hf__claim_demand(claim);
    row->limit = claim->limit;
    row->ticket = queue->last_ticket = next_ticket(table, queue);
    holder_fill(row, claim);
    DL_APPEND(queue->rows, row);
    return row;
}

static int64_t left_ms(const claim_row *row, int64_t now_us)
{
    return hf__ms_until(row->expires_us, now_us);
}

static void extend(claim_row *row, int64_t lease_ms, int64_t now_us)
{
    int64_t until_us = hf__after_ms(now_us, lease_ms);

    if (until_us > row->expires_us)
        row->expires_us = until_us;
}

/* The place of a claim with this demand behind the rows ahead of `own`, or behind all rows if `own` is NULL. */
static int64_t place_of(const lock_queue *queue, const claim_row *own, hf__demand demand)
{
    hf__tally tally = {.holders = 0};

    for (const claim_row *row = queue->rows; row != own; row = row->next)
        hf__tally_add(&tally, row->demand);
    return hf__tally_add(&tally, demand);
}

/* Fills in a refusal from the same rows. */
static void describe_refusal(const lock_queue *queue, const claim_row *own, hf_verdict *verdict, int64_t now_us)
{
    int64_t again_ms = INT64_MAX;

    for (const claim_row *row = queue->rows; row != own; row = row->next)
        if (left_ms(row, now_us) < again_ms)
            again_ms = left_ms(row, now_us);
    verdict->answer = HF_REFUSED;
    verdict->again_ms = again_ms + 1;
    verdict->holder = queue->rows->holder;
    verdict->holder.left_ms = left_ms(queue->rows, now_us);
}

static void fill_verdict(const lock_queue *queue, claim_row *row, hf_request *request, int64_t now_us)
{
    hf_verdict *verdict = &request->verdict;
    int64_t     renew_ms = request->claim->lease_ms / RENEWALS_PER_LEASE;

    row->pending = false;
    verdict->lease_ms = left_ms(row, now_us);
    verdict->place = place_of(queue, row, row->demand);
    if (verdict->place > 0) {
        describe_refusal(queue, row, verdict, now_us);
        if (renew_ms < verdict->again_ms)
            verdict->again_ms = renew_ms;
        return;
    }
    row->granted = true;
    verdict->answer = HF_GRANTED;
    verdict->fence = row->ticket;
}

static void remove_claim(lock_table *table, lock_queue *queue, claim_row *row)
{
    hf__lock_table_row_remove(queue, row);
    hf__lock_table_grant_waiters(table, queue);
}

static void attempt_in(lock_table *table, lock_queue *queue, struct memory_store *store, hf_request *request,
                       int64_t now_us)
{
    hf_claim              *claim = request->claim;
    hf__demand             demand = hf__claim_demand(claim);
    claim_row             *row = hf__lock_table_row_find(queue, &claim->id);
    const hf__stored_mark *mark = hf__mark_table_read(&table->marks, claim, now_us);

    if (row != NULL && row->store == NULL) {
        request->status = hf__fail(&request->err, HF_EUNREACHABLE, "the claim was released");
        return;
    }
    if (hf__mark_refuses(mark, claim, queue->rows == row)) {
        hf__answer_marked(request, mark);
        if (row != NULL)
            remove_claim(table, queue, row);
        return;
    }
    if (row == NULL && request->attempt.place_until_us > now_us) {
        request->status = hf__fail(&request->err, HF_CANCELLED, "the claim was broken while it waited");
        return;
    }
    if (row == NULL && queue->rows != NULL && hf__demands_conflict(queue->rows->demand, demand)) {
        hf__answer_conflict(request, queue->rows->demand);
        return;
    }
    if (row == NULL && !request->attempt.queue && place_of(queue, NULL, demand) > 0) {
        describe_refusal(queue, NULL, &request->verdict, now_us);
        return;
    }
    if (row == NULL)
        row = row_add(table, queue, store, claim);
    if (row == NULL) {
        request->status = hf__fail(&request->err, HF_EEXHAUSTED, "out of memory for a claim");
        return;
    }
    claim->cookie = row->ticket;
    extend(row, claim->lease_ms, now_us);
    fill_verdict(queue, row, request, now_us);
    request->attempt.tries = hf__mark_tries_with(mark, claim);
    if (request->verdict.answer == HF_GRANTED && hf__mark_must_count(mark, claim))
        hf__mark_table_write(&table->marks, request, &row->holder, now_us);
}

void hf__lock_table_attempt(lock_table *table, struct memory_store *store, hf_request *request, int64_t now_us)
{
    hf_claim   *claim = request->claim;
    lock_queue *queue = hf__lock_table_queue_find(table, claim->name, claim->name_len);

    request->status = hf__claim_check_weight(claim, &request->err);
    if (request->status != HF_OK)
        return;
    request->attempt.late = now_us > request->not_after_us;
    expire_tombstones(table, now_us);
    if (request->attempt.late || has_tombstone(table, &claim->id)) {
        request->status = hf__fail(&request->err, HF_EUNREACHABLE, "the attempt came too late");
        return;
    }
    if (queue == NULL)
        queue = hf__lock_table_queue_add(table, claim);
    if (queue == NULL) {
        request->status = hf__fail(&request->err, HF_EEXHAUSTED, "out of memory for a name");
        return;
    }
    hf__lock_table_remove_expired(table, queue, now_us);
    attempt_in(table, queue, store, request, now_us);
    hf__lock_table_queue_drop_if_idle(table, queue);
}

static void release_row(lock_table *table, lock_queue *queue, claim_row *row, const hf_request *request, int64_t now_us)
{
    if (request->release.keep_ms > 0 && row->granted) {
        row->expires_us = hf__after_ms(now_us, request->release.keep_ms);
        row->store = NULL;
        row->detached = false;
        hf__lock_table_notify_first_waiter(table, queue);
    } else if (request->release.to_shared) {
        row->mode = HF_MODE_SHARED;
        row->demand.weight = 1;
        hf__lock_table_grant_waiters(table, queue);
    } else {
        remove_claim(table, queue, row);
    }
}

/* Contracts 17 and 23. Returns false if the request has failed. */
static bool record_outcome(lock_table *table, hf_request *request, int64_t now_us)
{
    const claim_row *row = hf__lock_table_find(table, request->claim);
    const hf_holder *holder = is_live(row, now_us) && row->granted ? &row->holder : NULL;

    if (!request->release.complete)
        return hf__mark_table_end_try(&table->marks, request, holder, now_us);
    if (holder != NULL && !hf__mark_table_write(&table->marks, request, holder, now_us))
        return false;
    request->verdict.found =
        hf__mark_done_by(hf__mark_table_read(&table->marks, request->claim, now_us), request->claim);
    return true;
}

void hf__lock_table_release(lock_table *table, hf_request *request, int64_t now_us)
{
    lock_queue *queue = hf__lock_table_queue_find(table, request->claim->name, request->claim->name_len);
    claim_row  *row;

    if (request->release.unanswered && !add_tombstone(table, request)) {
        request->status = hf__fail(&request->err, HF_EEXHAUSTED, "out of memory for a tombstone");
        return;
    }
    if ((request->release.complete || request->release.try_end != HF_TRY_NONE) &&
        !record_outcome(table, request, now_us))
        return;
    if (queue == NULL)
        return;
    hf__lock_table_remove_expired(table, queue, now_us);
    row = hf__lock_table_row_find(queue, &request->claim->id);
    if (!request->release.complete)
        request->verdict.found = row != NULL;
    if (row != NULL)
        release_row(table, queue, row, request, now_us);
    hf__lock_table_queue_drop_if_idle(table, queue);
}

static int renew_one(lock_table *table, const hf_renewal *renewal, int64_t now_us)
{
    claim_row *row = hf__lock_table_find(table, renewal->claim);

    if (!is_live(row, now_us))
        return HF_RENEWAL_GONE;
    if (renewal->lease_ms == 0)
        return HF_RENEWAL_HELD;
    extend(row, renewal->lease_ms, now_us);
    return HF_RENEWAL_RENEWED;
}

void hf__lock_table_renew(lock_table *table, hf_request *request, int64_t now_us)
{
    for (size_t i = 0; i < request->renew.count; i++)
        request->renew.renewals[i].answer = renew_one(table, &request->renew.renewals[i], now_us);
}

void hf__lock_table_attach(lock_table *table, hf_request *request, int64_t now_us)
{
    const claim_row *row = hf__lock_table_find(table, request->claim);

    if (!is_live(row, now_us) || !row->detached)
        return;
    request->verdict.found = true;
    request->verdict.lease_ms = left_ms(row, now_us);
}

void hf__lock_table_detach(lock_table *table, hf_request *request, int64_t now_us)
{
    claim_row *row = hf__lock_table_find(table, request->claim);

    if (!is_live(row, now_us) || !row->granted)
        return;
    extend(row, request->claim->lease_ms, now_us);
    row->detached = true;
    row->store = NULL;
    request->verdict.found = true;
    request->verdict.lease_ms = left_ms(row, now_us);
}

static void forget(lock_table *table, hf_request *request, const claim_row *own)
{
    mark_row *row = hf__mark_table_find(&table->marks, request->name, request->name_len);

    request->verdict.found = own != NULL && own->granted;
    if (request->verdict.found && row != NULL)
        hf__mark_table_remove(&table->marks, row);
}

void hf__lock_table_break(lock_table *table, hf_request *request, int64_t now_us)
{
    lock_queue *queue = hf__lock_table_queue_find(table, request->name, request->name_len);
    claim_row  *row, *next;
    hf_id       id;

    if (request->breaking.claim_hex != NULL && !hf__id_parse(&id, request->breaking.claim_hex)) {
        request->status = hf__fail(&request->err, HF_EINVALID, "invalid claim id");
        return;
    }
    if (queue == NULL)
        return;
    hf__lock_table_remove_expired(table, queue, now_us);
    if (request->breaking.forgets)
        forget(table, request, hf__lock_table_row_find(queue, &id));
    DL_FOREACH_SAFE (queue->rows, row, next) {
        if (request->breaking.forgets ||
            (request->breaking.claim_hex != NULL ? !hf__id_equal(&row->id, &id) : !row->granted))
            continue;
        hf__lock_table_notify_row(table, row); /* the claim's owner is notified too */
        hf__lock_table_row_remove(queue, row);
        request->verdict.removed++;
    }
    hf__lock_table_grant_waiters(table, queue);
    hf__lock_table_queue_drop_if_idle(table, queue);
}

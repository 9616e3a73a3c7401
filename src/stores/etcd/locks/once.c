/* SPDX-License-Identifier: MIT */
/* See once.h. */
#include "stores/etcd/locks/once.h"

#include "stores/etcd/session/lease.h"
#include "stores/etcd/session/overdue.h"
#include "stores/shared/note.h"

#define DELETE_LATER_MAX_MS 10000 /* for longer times the rounding is not worth a request */

void hf__etcd_mark_read(hf__etcd_mark *mark, hf__etcd_kv kv)
{
    mark->modified = hf__etcd_value_read(&mark->value, kv.value) ? kv.modified : 0;
    mark->stored = hf__etcd_mark_of(&mark->value);
}

static const hf__stored_mark *stored(const hf__etcd_mark *mark)
{
    return mark->modified != 0 ? &mark->stored : NULL;
}

bool hf__etcd_mark_answers(const hf__etcd_mark *mark, hf_request *request, bool would_enter)
{
    if (!hf__mark_refuses(stored(mark), request->claim, would_enter))
        return false;
    hf__answer_marked(request, stored(mark));
    return true;
}

/* Contract 33. */
static hf__bytes bound_of(const hf_claim *claim)
{
    return (hf__bytes){hf__mark_padding(), hf__mark_bound(claim)};
}

static hf__etcd_value try_of(const hf__etcd_op *op, const hf_claim *claim, int64_t tries)
{
    hf__etcd_value value = hf__etcd_value_of(op->etcd->env, claim);

    value.state = HF__ETCD_TRIED;
    value.lease_ms += claim->once->keep_ms;
    value.tries = tries;
    value.result = bound_of(claim);
    memcpy(value.digest, claim->once->digest, sizeof value.digest);
    return value;
}

static void add_put(hf__etcd_op *op, const char *key, const hf__etcd_lease *lease, hf__etcd_value value)
{
    hf__etcd_record_end(op, &value, lease);
    hf__etcd_put_value(&op->call.request, key, lease->id, &value);
}

bool hf__etcd_add_first_try(hf__etcd_op *op, const hf_claim *requested, const hf__etcd_mark *mark)
{
    hf__etcd_value value = try_of(op, requested, 1);
    hf__etcd_lease lease = hf__etcd_shared_lease_find(op->etcd, value.lease_ms);
    bool           counts = requested->once->counted && lease.id != 0;

    if (counts)
        add_put(op, mark->key.text, &lease, value);
    else
        hf__etcd_delete(&op->call.request, HF__THEN, mark->key.text);
    return counts;
}

/* The mark's lease is rounded up. While the client is open, its timer deletes the mark on time if it is unchanged. */
static void delete_later(hf__etcd_op *op, const char *key, int64_t modified, int64_t ttl_ms)
{
    hf__etcd_claim *claim = ttl_ms < DELETE_LATER_MAX_MS ? hf__etcd_claim_adopt(op->etcd, key, modified, ttl_ms) : NULL;

    if (claim != NULL)
        claim->value.state = HF__ETCD_DONE;
    hf__etcd_claim_return(op, claim);
}

/* A mark that is done replaces the claim's key. */
static int write_mark(hf__etcd_op *op, hf__etcd_claim *claim, const char *key, const hf__etcd_value *value,
                      bool *written)
{
    hf__etcd_lease lease;
    int            status;

    do {
        if ((status = hf__etcd_shared_lease(op, value->lease_ms, &lease)) != HF_OK)
            return status;
        hf__etcd_if_created(&op->call.request, claim->key, claim->created);
        add_put(op, key, &lease, *value);
        if (value->state == HF__ETCD_DONE)
            hf__etcd_delete(&op->call.request, HF__THEN, claim->key);
        status = hf__etcd_claim_commit(op, claim);
    } while (hf__etcd_forget_gone_lease(op, status));
    *written = hf__etcd_succeeded(op->call.reply);
    if (*written)
        delete_later(op, key, hf__etcd_revision(op->call.reply), value->lease_ms);
    return status;
}

int hf__etcd_count_try(hf__etcd_op *op, const hf_claim *requested, hf__etcd_claim *claim, const hf__etcd_mark *mark,
                       bool *found)
{
    hf__etcd_value value = try_of(op, requested, hf__mark_tries_with(stored(mark), requested));
    bool           is_counted = hf__mark_written_by(stored(mark), requested);

    if (claim->value.fence != 0 && is_counted && claim->value.tries == value.tries)
        return HF_OK;
    claim->value.tries = value.tries;
    if (hf__mark_must_count(stored(mark), requested))
        return write_mark(op, claim, mark->key.text, &value, found);
    if (is_counted)
        delete_later(op, mark->key.text, mark->modified, value.lease_ms);
    return HF_OK;
}

int hf__etcd_count_keyless_try(hf__etcd_op *op, const hf_claim *requested, const char *prefix,
                               const hf__etcd_mark *mark, bool *written)
{
    hf__etcd_value value = try_of(op, requested, hf__mark_tries_with(stored(mark), requested));
    hf__etcd_lease lease;
    int            status;

    do {
        if ((status = hf__etcd_shared_lease(op, value.lease_ms, &lease)) != HF_OK)
            return status;
        hf__etcd_if_modified(&op->call.request, mark->key.text, mark->modified);
        hf__etcd_if_empty(&op->call.request, prefix);
        add_put(op, mark->key.text, &lease, value);
        status = hf__etcd_commit(op);
    } while (hf__etcd_forget_gone_lease(op, status));
    *written = hf__etcd_succeeded(op->call.reply);
    if (*written)
        delete_later(op, mark->key.text, hf__etcd_revision(op->call.reply), value.lease_ms);
    return status;
}

static int fetch_mark(hf__etcd_op *op, hf__etcd_mark *mark)
{
    int status;

    hf__etcd_get(&op->call.request, HF__THEN, mark->key.text);
    status = hf__etcd_commit(op);
    hf__etcd_mark_read(mark, hf__etcd_next_get(&op->call.reply));
    return status;
}

/* Stores the mark's value for keep_ms, unless the mark has changed or `holder` (which may be NULL) has lost its key. */
static int keep_tries(hf__etcd_op *op, const hf__etcd_claim *holder, hf__etcd_mark *mark, int64_t keep_ms)
{
    hf__etcd_lease lease;
    int            status;

    mark->value.lease_ms = keep_ms;
    do {
        if ((status = hf__etcd_shared_lease(op, keep_ms, &lease)) != HF_OK)
            return status;
        if (holder != NULL)
            hf__etcd_if_created(&op->call.request, holder->key, holder->created);
        hf__etcd_if_modified(&op->call.request, mark->key.text, mark->modified);
        add_put(op, mark->key.text, &lease, mark->value);
        status = hf__etcd_commit(op);
    } while (hf__etcd_forget_gone_lease(op, status));
    if (hf__etcd_succeeded(op->call.reply))
        delete_later(op, mark->key.text, hf__etcd_revision(op->call.reply), keep_ms);
    return status;
}

int hf__etcd_end_try(hf__etcd_op *op, const hf_request *request, const hf__etcd_claim *claim)
{
    const hf_claim *requested = request->claim;
    hf__etcd_mark   mark;
    int64_t         tries;
    int             status;

    hf__etcd_mark_key(&mark.key, op->etcd->config.folder, requested->name);
    if ((status = fetch_mark(op, &mark)) != HF_OK)
        return status;
    tries = hf__mark_tries_after(stored(&mark), request, hf__etcd_claim_is_held(claim));
    if (tries == HF__MARK_UNCHANGED)
        return HF_OK;
    if (tries == 0)
        return hf__etcd_delete_unchanged(op, mark.key.text, mark.modified);
    if (mark.modified == 0)
        mark.value = try_of(op, requested, tries);
    mark.value.tries = tries;
    mark.value.result = bound_of(requested);
    hf__replace_note(&mark.value.holder, request);
    if (request->release.try_end == HF_TRY_UNUSED)
        mark.value.id = (hf_id){{0}};
    return keep_tries(op, mark.modified == 0 ? claim : NULL, &mark, hf__mark_lifetime_ms(request));
}

static int write_result(hf__etcd_op *op, const hf_request *request, hf__etcd_claim *claim, const char *key)
{
    hf__etcd_value value = try_of(op, request->claim, claim->value.tries);

    value.state = HF__ETCD_DONE;
    value.lease_ms = hf__mark_lifetime_ms(request);
    value.fence = claim->value.fence;
    memcpy(value.holder.note, claim->value.holder.note, sizeof value.holder.note);
    hf__replace_note(&value.holder, request);
    value.result = (hf__bytes){request->release.result, request->release.result_len};
    return write_mark(op, claim, key, &value, &claim->finished);
}

int hf__etcd_complete(hf__etcd_op *op, hf_request *request, hf__etcd_claim *claim)
{
    hf__etcd_mark mark;
    const char   *key = hf__etcd_mark_key(&mark.key, op->etcd->config.folder, request->claim->name);
    int           status = hf__etcd_claim_is_held(claim) ? write_result(op, request, claim, key) : HF_OK;

    request->verdict.found = claim != NULL && claim->finished;
    if (status != HF_OK || request->verdict.found)
        return status;
    if (claim != NULL && (status = hf__etcd_claim_remove(op, claim, NULL)) != HF_OK)
        return status;
    /* An earlier copy of this request may have written the mark. */
    status = fetch_mark(op, &mark);
    request->verdict.found = hf__mark_done_by(stored(&mark), request->claim);
    return status;
}

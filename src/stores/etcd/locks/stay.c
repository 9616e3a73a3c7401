/* SPDX-License-Identifier: MIT */
/* See stay.h. */
#include "stores/etcd/locks/stay.h"

#define BLOCKERS_MAX (HF__ETCD_TXN_OPS_MAX - 2)

static void if_unchanged(hf__buffer *txn, const hf__etcd_op *op, const char *name, const hf__etcd_entry *entry)
{
    hf__etcd_key key;

    hf__etcd_if_modified(txn, hf__etcd_claim_key(&key, op->etcd->config.folder, name, entry->suffix), entry->modified);
}

/* Adds the nearest claims ahead, and returns whether they block `own`. A key with an end cannot serve, because it may
 * become overdue without a change. */
static bool add_blockers(hf__buffer *txn, const hf__etcd_op *op, const char *name, const hf__etcd_entry *own)
{
    hf__demand wanted = hf__etcd_demand(&own->value);
    int64_t    room = wanted.capacity - wanted.weight;
    int        count = 0;

    for (size_t i = (size_t)(own - op->queue.entries); i > 0 && count < BLOCKERS_MAX; i--) {
        const hf__etcd_entry *entry = &op->queue.entries[i - 1];
        hf__demand            ahead = hf__etcd_demand(&entry->value);
        if (entry->value.end_ms != 0)
            return false;
        if (own->value.mode == HF_MODE_SHARED && entry->value.mode == HF_MODE_SHARED)
            continue;
        if_unchanged(txn, op, name, entry);
        count++;
        room -= ahead.weight;
        if (room < 0 || hf__demands_conflict(ahead, wanted))
            return true;
    }
    return false;
}

void hf__etcd_stay_prepare(hf__etcd_op *op, const hf_claim *requested, hf__etcd_claim *claim, const hf__etcd_entry *own,
                           const hf__etcd_mark *mark)
{
    hf__buffer *txn = &claim->still_blocked;

    hf__buffer_finish(txn);
    if_unchanged(txn, op, requested->name, own);
    if (requested->once != NULL)
        hf__etcd_if_modified(txn, mark->key.text, mark->modified);
    if (!add_blockers(txn, op, requested->name, own) || txn->failed)
        hf__buffer_finish(txn);
}

/* etcd would answer a transaction without any read from the member's own state, which may be stale. */
int hf__etcd_stay(hf__etcd_op *op, hf_request *request, const hf__etcd_claim *claim)
{
    int status;

    if (!request->attempt.may_stay || claim->still_blocked.len == 0)
        return HF_OK;
    hf__buffer_add(&op->call.request, claim->still_blocked.bytes, claim->still_blocked.len);
    hf__etcd_get(&op->call.request, HF__ELSE, claim->key);
    status = hf__etcd_commit(op);
    request->attempt.stayed = status == HF_OK && hf__etcd_succeeded(op->call.reply);
    request->attempt.may_stay = request->attempt.stayed;
    return status;
}

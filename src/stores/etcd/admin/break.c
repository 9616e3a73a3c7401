/* SPDX-License-Identifier: MIT */
/* Removes claims and marks by force. Each delete is conditional, so a late copy cannot remove a later key. */
#include "base/error.h"
#include "base/name.h"
#include "stores/etcd/admin/admin.h"

static int commit_delete(hf__etcd_op *op, hf_request *request, const char *key)
{
    int status;

    hf__etcd_delete(&op->call.request, HF__THEN, key);
    op->call.in_doubt = false;
    op->call.extensions++;
    status = hf__etcd_commit(op);
    request->verdict.removed += hf__etcd_succeeded(op->call.reply) || op->call.in_doubt;
    return status;
}

static int remove_claim(hf__etcd_op *op, hf_request *request, const hf__etcd_entry *entry)
{
    hf__etcd_key key;

    hf__etcd_claim_key(&key, op->etcd->config.folder, request->name, entry->suffix);
    hf__etcd_if_created(&op->call.request, key.text, entry->created);
    return commit_delete(op, request, key.text);
}

static int remove_holders(hf__etcd_op *op, hf_request *request)
{
    size_t holders = hf__etcd_holders(op->queue.entries, op->queue.count);
    int    status = HF_OK;
    char   name[100];

    for (size_t i = 0; i < holders && status == HF_OK; i++)
        status = remove_claim(op, request, &op->queue.entries[i]);
    if (holders == 0 && op->queue.other_keys > 0)
        return hf__fail(op->call.err, HF_EREFUSED, "the keys below \"%s\" are not locks, and were left unchanged",
                        hf__name_show(request->name, request->name_len, name, sizeof name));
    return status;
}

/* `own` may be NULL. The first key of a queue holds the name for as long as it exists. */
static int forget(hf__etcd_op *op, hf_request *request, const hf__etcd_entry *own)
{
    hf__etcd_key key;
    int          status;

    if (own == NULL || own != op->queue.entries)
        return HF_OK;
    hf__etcd_claim_key(&key, op->etcd->config.folder, request->name, own->suffix);
    hf__etcd_if_created(&op->call.request, key.text, own->created);
    status = commit_delete(op, request, hf__etcd_mark_key(&key, op->etcd->config.folder, request->name));
    request->verdict.found = hf__etcd_succeeded(op->call.reply);
    return status;
}

int hf__etcd_break(hf__etcd_op *op, hf_request *request)
{
    const hf__etcd_entry *entry;
    hf_id                 id;
    int                   status;

    if (request->breaking.claim_hex != NULL && !hf__id_parse(&id, request->breaking.claim_hex))
        return hf__fail(op->call.err, HF_EINVALID, "a claim's id is 32 hexadecimal digits");
    if ((status = hf__etcd_fetch_queue(op, request->name)) != HF_OK)
        return status;
    if (request->breaking.claim_hex == NULL)
        return remove_holders(op, request);
    entry = hf__etcd_queue_find(&op->queue, &id);
    if (request->breaking.forgets)
        return forget(op, request, entry);
    return entry != NULL ? remove_claim(op, request, entry) : HF_OK;
}

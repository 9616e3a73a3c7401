/* SPDX-License-Identifier: MIT */
/* See mark.h. */
#include "stores/zookeeper/marks/mark.h"

#include <string.h>

#include "base/request.h"
#include "stores/zookeeper/session/call.h"
#include "stores/zookeeper/session/claim.h"
#include "stores/zookeeper/session/operation.h"

hf__zk_call *hf__zk_read_clock(hf__zk_op *op)
{
    return hf__zk_set(op, op->zk->config.marks_root, "", 0, -1);
}

void hf__zk_mark_read(hf__zk_op *op, const char *path)
{
    hf__zk_read_clock(op);
    hf__zk_get(op, path, NULL);
}

enum hf__zk_mark_state hf__zk_mark_from_reply(const hf__zk_call *get, int64_t now_ms, hf__stored_mark *mark)
{
    int64_t age_ms = now_ms > get->stat.mtime ? now_ms - get->stat.mtime : 0;

    if (get->rc != ZOK)
        return HF__ZK_MARK_ABSENT;
    if (!hf__zk_mark_parse(get->data, get->data_len, mark))
        return HF__ZK_MARK_INVALID;
    mark->info.holder.since_ms = get->stat.mtime;
    mark->info.holder.left_ms -= age_ms;
    return mark->info.holder.left_ms > 0 ? HF__ZK_MARK_LIVE : HF__ZK_MARK_EXPIRED;
}

int hf__zk_mark_from_batch(hf__zk_op *op, hf__stored_mark *mark)
{
    const hf__zk_call *clock = &op->calls[op->count - 2], *get = &op->calls[op->count - 1];

    op->claim->has_mark = get->rc == ZOK;
    return hf__zk_mark_from_reply(get, clock->stat.mtime, mark);
}

void hf__zk_mark_create_folders(hf__zk_op *op)
{
    const char *folders[] = {op->zk->config.marks_root, op->zk->config.buckets_dir, op->claim->bucket_path};

    if (op->zk->bucket_exists[op->claim->bucket])
        return;
    for (size_t i = 0; i < HF__ZK_MARK_FOLDER_CALLS; i++)
        hf__zk_create(op, folders[i], NULL, 0, HF__ZK_PERSISTENT_NODE)->optional = true;
}

void hf__zk_mark_note_folders(hf__zk_op *op, int rc)
{
    op->zk->bucket_exists[op->claim->bucket] = rc == ZOK || rc == ZNODEEXISTS;
}

/* The write raises the bucket's version, which the sweep checks. A mark without a try expires at once. */
static void write_mark(hf__zk_op *op, hf__zk_change guard, int bucket_version, hf__stored_mark *mark)
{
    hf_claim   requested = *op->request->claim;
    hf__buffer data = {0};

    if (hf__request_note(op->request) != NULL)
        requested.note = hf__request_note(op->request);
    mark->info.holder.left_ms = mark->info.done || mark->info.tries > 0 ? hf__mark_lifetime_ms(op->request) : 0;
    mark->info.result_len = hf__mark_result_len(op->request);
    mark->result = hf__mark_result(op->request);
    memcpy(mark->digest, requested.once->digest, HF_DIGEST_SIZE);
    if (hf__zk_mark_format(mark, op->zk->base.env, &requested, &data)) {
        int           type = op->claim->has_mark ? HF__ZK_SET_OP : HF__ZK_CREATE_OP;
        hf__zk_change changes[] = {
            guard,
            {.type = HF__ZK_CHECK_OP, .path = op->claim->bucket_path, .version = bucket_version},
            {.type = HF__ZK_SET_OP, .path = op->claim->bucket_path},
            {.type = type, .path = op->claim->mark_path, .data = data.bytes, .len = data.len},
        };
        hf__zk_multi(op, changes, 4);
    } else {
        hf__zk_call_out_of_memory(op);
    }
    hf__buffer_finish(&data);
}

void hf__zk_mark_write_try(hf__zk_op *op, const char *node, int bucket_version, int64_t tries)
{
    hf__stored_mark mark = {.info.tries = tries, .claim = op->request->claim->id};

    write_mark(op, (hf__zk_change){.type = HF__ZK_CHECK_OP, .path = node, .version = -1}, bucket_version, &mark);
}

void hf__zk_mark_write_done(hf__zk_op *op, const char *node)
{
    hf_mark         info = {.done = true, .tries = op->claim->tries, .fence = op->claim->fence};
    hf__stored_mark mark = {.info = info, .claim = op->request->claim->id};

    write_mark(op, (hf__zk_change){.type = HF__ZK_DELETE_OP, .path = node}, -1, &mark);
}

void hf__zk_mark_end_try(hf__zk_op *op, const char *node, int bucket_version, int64_t tries)
{
    const hf_request *request = op->request;
    hf__stored_mark   mark = {.info.tries = tries};

    if (request->release.try_end == HF_TRY_FAILED)
        mark.claim = request->claim->id;
    write_mark(op, (hf__zk_change){.type = HF__ZK_CHECK_OP, .path = node, .version = -1}, bucket_version, &mark);
}

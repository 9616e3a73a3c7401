/* SPDX-License-Identifier: MIT */
/*
 * A release with `try_end` (contract 23). It reads and rewrites the mark, and then continues as a plain release.
 *
 * A holder's write depends on its node. A claim that has lost its grant may race with the next holder, so its write
 * depends on the bucket's version.
 */
#include "stores/zookeeper/locks/locks.h"
#include "stores/zookeeper/marks/mark.h"
#include "stores/zookeeper/session/call.h"
#include "stores/zookeeper/session/claim.h"
#include "stores/zookeeper/session/operation.h"

#define ROUNDS_MAX 8

enum { BARRIER, STAT_BUCKET, STAT_NODE, READ_CALLS = STAT_NODE + 1 + HF__ZK_MARK_READ_CALLS };

/* A refusal leaves the try as it was counted, and must not keep the name taken. */
static void release(hf__zk_op *op)
{
    int rc = hf__zk_batch_rc(op);

    if (hf__zk_is_lost(rc)) {
        hf__zk_op_fail_rc(op, rc);
        return;
    }
    op->start = hf__zk_release_start;
    hf__zk_op_run(op);
}

static void on_written(hf__zk_op *op)
{
    int rc = op->calls[op->count - 1].rc;

    hf__zk_mark_note_folders(op, rc);
    if ((rc == ZNONODE || rc == ZNODEEXISTS || rc == ZBADVERSION) && ++op->tries < ROUNDS_MAX)
        hf__zk_op_run(op);
    else if (rc == ZBADVERSION && op->request->release.note != NULL)
        hf__zk_op_fail(op, HF_EUNREACHABLE, "other writers have kept a mark from getting its note");
    else
        release(op);
}

static void write_tries(hf__zk_op *op, bool holds, int64_t tries)
{
    int bucket_version = holds ? -1 : op->calls[STAT_BUCKET].stat.version;

    if (!hf__zk_batch(op, HF__ZK_MARK_FOLDER_CALLS + 1, on_written))
        return;
    hf__zk_mark_create_folders(op);
    hf__zk_mark_end_try(op, holds ? op->claim->node : op->claim->mark_path, bucket_version, tries);
    hf__zk_batch_sent(op);
}

static void on_read(hf__zk_op *op)
{
    hf__stored_mark mark;
    int             state = hf__zk_mark_from_batch(op, &mark);
    bool            holds =
        op->claim->node != NULL && op->calls[STAT_NODE].rc == ZOK && hf__zk_claim_is_granted(op->zk, op->claim);
    int64_t tries = hf__mark_tries_after(hf__zk_mark_if_live(state, &mark), op->request, holds);

    if (hf__zk_batch_rc(op) == ZOK && state != HF__ZK_MARK_INVALID && tries != HF__MARK_UNCHANGED)
        write_tries(op, holds, tries);
    else
        release(op);
}

/* A claim that the store has forgotten is made again, outside the table, for the paths of its mark. */
static bool find_claim(hf__zk_op *op)
{
    hf__zk_claim *known = hf__zk_claim_find(op->zk, &op->request->claim->id);
    hf__zk_claim *claim = known != NULL ? known : hf__zk_claim_make(op->zk, op->request->claim);

    if (claim == NULL)
        return false;
    op->claim = hf__zk_claim_ref(claim);
    if (known == NULL)
        hf__zk_claim_drop(op->zk, claim);
    return true;
}

void hf__zk_end_try_start(hf__zk_op *op)
{
    if (op->claim == NULL && !find_claim(op)) {
        hf__zk_op_fail(op, HF_EEXHAUSTED, "out of memory for a claim");
    } else if (hf__zk_batch(op, READ_CALLS, on_read)) {
        hf__zk_barrier(op);
        hf__zk_exists(op, op->claim->bucket_path);
        if (op->claim->node != NULL)
            hf__zk_exists(op, op->claim->node);
        hf__zk_mark_read(op, op->claim->mark_path);
        hf__zk_batch_sent(op);
    }
}

/* SPDX-License-Identifier: MIT */
/*
 * A release with `complete` (contract 17). One multi deletes the claim's node and writes the mark.
 *
 * If that multi fails or the grant has ended, the mark decides: an earlier copy of the request may have written it.
 */
#include <stdlib.h>

#include "stores/zookeeper/locks/attempt.h"
#include "stores/zookeeper/locks/locks.h"
#include "stores/zookeeper/marks/mark.h"
#include "stores/zookeeper/session/claim.h"
#include "stores/zookeeper/session/cleanup.h"
#include "stores/zookeeper/session/operation.h"
#include "stores/zookeeper/session/watch.h"

static void answer(hf__zk_op *op, bool found)
{
    op->request->status = HF_OK;
    op->request->verdict.found = found;
    hf__zk_op_done(op);
}

static void on_mark_read(hf__zk_op *op)
{
    hf__stored_mark mark;
    int             rc = hf__zk_batch_rc(op);
    int             state = hf__zk_mark_from_reply(&op->calls[1], op->calls[0].stat.mtime, &mark);

    if (rc != ZOK)
        hf__zk_op_fail_rc(op, rc);
    else
        answer(op, hf__mark_done_by(hf__zk_mark_if_live(state, &mark), op->request->claim));
}

static void read_mark(hf__zk_op *op)
{
    const hf_claim *requested = op->request->claim;
    char           *path = hf__zk_mark_path(op->zk->config.buckets_dir, requested->name, requested->name_len);

    if (path == NULL) {
        hf__zk_op_fail(op, HF_EEXHAUSTED, "out of memory for a path");
    } else if (hf__zk_batch(op, HF__ZK_MARK_READ_CALLS, on_mark_read)) {
        hf__zk_mark_read(op, path);
        hf__zk_batch_sent(op);
    }
    free(path);
}

static void on_written(hf__zk_op *op)
{
    const hf__zk_call *written = &op->calls[op->count - 1];
    int                rc = hf__zk_batch_rc(op);

    hf__zk_mark_note_folders(op, written->rc);
    if (rc != ZOK) {
        hf__zk_op_fail_rc(op, rc);
    } else if (written->rc == ZOK) {
        hf__zk_claim_drop(op->zk, op->claim);
        answer(op, true);
    } else if (written->first_rc == ZNONODE) { /* the claim's node is gone */
        hf__zk_claim_drop(op->zk, op->claim);
        read_mark(op);
    } else { /* the mark's node has come or gone since the grant */
        op->claim->has_mark = written->rc == ZNODEEXISTS;
        hf__zk_op_run(op);
    }
}

static void write_mark(hf__zk_op *op, hf__zk_claim *claim)
{
    if (op->claim != NULL)
        hf__zk_claim_unref(op->claim); /* the operation was restarted */
    op->claim = hf__zk_claim_ref(claim);
    hf__zk_watch_leave(claim); /* its own delete is no revocation */
    if (!hf__zk_next_round(op) || !hf__zk_batch(op, HF__ZK_MARK_FOLDER_CALLS + 1, on_written))
        return;
    hf__zk_mark_create_folders(op);
    hf__zk_mark_write_done(op, claim->node);
    hf__zk_batch_sent(op);
}

void hf__zk_complete_start(hf__zk_op *op)
{
    hf__zk_claim *claim = hf__zk_claim_find(op->zk, &op->request->claim->id);

    if (claim == NULL) {
        read_mark(op);
    } else if (hf__zk_claim_is_granted(op->zk, claim)) {
        write_mark(op, claim);
    } else {
        hf__zk_op_park(op, &claim->after_cleanup);
        hf__zk_cleanup(op->zk, claim);
    }
}

/* SPDX-License-Identifier: MIT */
/* See stay.h. */
#include "stores/zookeeper/locks/stay.h"

#include "stores/zookeeper/locks/attempt.h"
#include "stores/zookeeper/locks/once.h"
#include "stores/zookeeper/session/call.h"
#include "stores/zookeeper/session/claim.h"
#include "stores/zookeeper/session/watch.h"

enum { CALL_BARRIER, CALL_OWN, CALL_BLOCKER, CALLS };

/* A claim leaves its watch when that fires, and when the connection ends. */
bool hf__zk_may_stay(const hf__zk_op *op)
{
    const hf__zk_claim *claim = op->claim;

    return op->request->attempt.may_stay && claim->watch != NULL && claim->node != NULL && !claim->held &&
           !claim->in_doubt;
}

void hf__zk_stay(hf__zk_op *op, hf__zk_step *step)
{
    if (!hf__zk_batch(op, CALLS + HF__ZK_MARK_READ_CALLS, step))
        return;
    hf__zk_barrier(op);
    hf__zk_exists(op, op->claim->node);
    hf__zk_exists(op, op->claim->watch->path);
    if (op->requested.once != NULL)
        hf__zk_mark_read(op, op->claim->mark_path);
    hf__zk_batch_sent(op);
}

bool hf__zk_stay_finish(hf__zk_op *op)
{
    int rc = hf__zk_batch_rc(op);

    if (rc != ZOK || op->claim->session != op->zk->session) {
        hf__zk_op_fail_rc(op, rc != ZOK ? rc : ZSESSIONEXPIRED);
        return true;
    }
    if (!hf__zk_may_stay(op) || op->calls[CALL_OWN].rc != ZOK || op->calls[CALL_BLOCKER].rc != ZOK)
        return false;
    if (op->requested.once != NULL && hf__zk_once_end_if_marked(op))
        return true;
    op->request->attempt.stayed = true;
    hf__zk_refuse(op, 0);
    return true;
}

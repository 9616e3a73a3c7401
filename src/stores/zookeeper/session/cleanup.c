/* SPDX-License-Identifier: MIT */
/* See cleanup.h. */
#include "stores/zookeeper/session/cleanup.h"

#include <stdlib.h>

#include "stores/zookeeper/protocol/path.h"
#include "stores/zookeeper/session/call.h"
#include "stores/zookeeper/session/claim.h"
#include "stores/zookeeper/session/operation.h"
#include "stores/zookeeper/session/watch.h"

#define RETRY_MS 1000

static hf__zk_step on_listed, on_removed;

/* When out of memory, schedules another try. */
static bool removal_batch(hf__zk_op *op, size_t count, hf__zk_step *step)
{
    hf__zk       *zk = op->zk;
    hf__zk_claim *claim = hf__zk_claim_ref(op->claim);
    bool          begun = hf__zk_batch(op, count, step);

    if (!begun) {
        claim->cleaning_up = false;
        hf__zk_claim_extend(zk, claim, RETRY_MS);
    }
    hf__zk_claim_unref(claim);
    return begun;
}

/* The store retries a failed removal by itself, after the reconnect or after a delay. */
static void removal_failed(hf__zk_op *op, int rc)
{
    op->claim->cleaning_up = false;
    hf__zk_claim_extend(op->zk, op->claim, RETRY_MS);
    hf__zk_op_fail_rc(op, rc);
}

static void remove_known(hf__zk_op *op)
{
    hf__zk_claim *claim = op->claim;

    if (!removal_batch(op, claim->permit_count + 1, on_removed))
        return;
    if (claim->node != NULL)
        hf__zk_delete(op, claim->node);
    for (size_t i = 0; i < claim->permit_count; i++)
        hf__zk_delete(op, claim->permits[i]);
    hf__zk_batch_sent(op);
}

/* A create without a reply may have been executed. Its node has the claim's id in its name. */
static void find_nodes(hf__zk_op *op)
{
    hf__zk_claim *claim = op->claim;

    if (!removal_batch(op, 3, on_listed))
        return;
    hf__zk_barrier(op);
    hf__zk_children(op, claim->queue_dir, NULL);
    if (claim->permit_dir != NULL)
        hf__zk_children(op, claim->permit_dir, NULL);
    hf__zk_batch_sent(op);
}

static char *own_path(const hf__zk_claim *claim, const char *dir, const char *child)
{
    return hf__zk_claim_has_prefix(claim, child) ? hf__zk_join(dir, child) : NULL;
}

static size_t count_own(const hf__zk_op *op)
{
    size_t count = 0;

    for (size_t i = 1; i < op->count; i++)
        for (size_t n = 0; n < op->calls[i].count; n++)
            count += hf__zk_claim_has_prefix(op->claim, op->calls[i].names[n]);
    return count;
}

static void on_listed(hf__zk_op *op)
{
    hf__zk_claim *claim = op->claim;
    size_t        count = count_own(op), path_count = 0;
    int           rc = hf__zk_batch_rc(op);
    char        **paths = calloc(count + 1, sizeof *paths);

    for (size_t i = 1; paths != NULL && rc == ZOK && i < op->count; i++) {
        const char *dir = i == 1 ? claim->queue_dir : claim->permit_dir;
        for (size_t n = 0; n < op->calls[i].count; n++) {
            paths[path_count] = own_path(claim, dir, op->calls[i].names[n]);
            path_count += paths[path_count] != NULL;
        }
    }
    if (paths == NULL || rc != ZOK) {
        removal_failed(op, rc != ZOK ? rc : ZSYSTEMERROR);
    } else if (removal_batch(op, path_count, on_removed)) {
        for (size_t i = 0; i < path_count; i++)
            hf__zk_delete(op, paths[i]);
        hf__zk_batch_sent(op);
    }
    for (size_t i = 0; i < path_count; i++)
        free(paths[i]);
    free(paths);
}

void hf__zk_remove_nodes(hf__zk_op *op)
{
    if (op->claim->in_doubt || op->claim->downgrading || op->claim->creating > 0)
        find_nodes(op);
    else
        remove_known(op);
}

static void on_removed(hf__zk_op *op)
{
    int  rc = hf__zk_batch_rc(op);
    bool any = false;

    if (rc != ZOK) {
        removal_failed(op, rc);
        return;
    }
    for (size_t i = 0; i < op->count; i++)
        any = any || op->calls[i].rc == ZOK;
    if (op->request != NULL) {
        op->request->status = HF_OK;
        op->request->verdict.found = any;
    }
    op->claim->cleaning_up = false;
    hf__zk_claim_drop(op->zk, op->claim);
    hf__zk_op_done(op);
}

void hf__zk_cleanup(hf__zk *zk, hf__zk_claim *claim)
{
    hf__zk_op *op;

    hf__zk_claim_clear_lease(zk, claim);
    claim->dead = true;
    hf__zk_watch_leave(claim);
    if (claim->cleaning_up)
        return;
    if (claim->session != zk->session) { /* the nodes vanished with their session */
        hf__zk_claim_drop(zk, claim);
        return;
    }
    if (!zk->connected)
        return; /* left to hf__zk_cleanup_all() */
    op = hf__zk_op_new(zk, NULL, hf__zk_remove_nodes, false);
    if (op == NULL) {
        hf__zk_claim_extend(zk, claim, RETRY_MS);
        return;
    }
    claim->cleaning_up = true;
    op->claim = hf__zk_claim_ref(claim);
    op->start(op);
}

void hf__zk_cleanup_all(hf__zk *zk)
{
    hf__zk_claim *claim, *next;

    HASH_ITER (hh, zk->claims, claim, next)
        if (claim->dead && !claim->cleaning_up)
            hf__zk_cleanup(zk, claim);
}

/* SPDX-License-Identifier: MIT */
/*
 * The break operation removes the nodes of the selected claims. With break=polite it writes __REVOKE__ into them
 * instead, which asks the holder to give up, as in Curator's revocable locks.
 */
#include <stdlib.h>
#include <string.h>

#include "base/id.h"
#include "stores/zookeeper/admin/admin.h"
#include "stores/zookeeper/admin/walk.h"
#include "stores/zookeeper/protocol/node_data.h"
#include "stores/zookeeper/protocol/queue.h"
#include "stores/zookeeper/session/call.h"
#include "stores/zookeeper/session/operation.h"

static hf__zk_step on_caught_up, on_walked, on_broken;

/* A server that lags or is cut off would not show the newest claims. */
void hf__zk_break_start(hf__zk_op *op)
{
    hf_id id;

    if (op->request != NULL && op->request->breaking.claim_hex != NULL &&
        !hf__id_parse(&id, op->request->breaking.claim_hex)) {
        hf__zk_op_fail(op, HF_EINVALID, "invalid claim id");
    } else if (hf__zk_batch(op, 1, on_caught_up)) {
        hf__zk_barrier(op);
        hf__zk_batch_sent(op);
    }
}

static void on_caught_up(hf__zk_op *op)
{
    if (hf__zk_is_committed(&op->calls[0]))
        hf__zk_walk_start(op, on_walked);
    else
        hf__zk_op_fail_rc(op, op->calls[0].rc);
}

static bool is_selected(const hf__zk_op *op, const hf__zk_entry *e)
{
    if (op->request->breaking.claim_hex == NULL)
        return e->entry.held;
    return strcasecmp(op->request->breaking.claim_hex, e->entry.claim) == 0;
}

/* A claim with permits may briefly have a queue node too, and nodes of other libraries with one id may form several
 * entries. Each node enters the batch only once. */
static void break_nodes(hf__zk_op *op, hf__zk_walk *walk, const hf__zk_entry *e)
{
    for (size_t n = 0; n < walk->node_count; n++) {
        hf__zk_walk_node       *node = &walk->nodes[n];
        const hf__zk_walk_node *first = &walk->nodes[e->first];
        bool                    own = n >= e->first && n < e->first + e->count;
        if (node->selected)
            continue;
        if (!own && (first->role != HF__ZK_PERMIT || !hf__id_equal(&node->id, &first->id) ||
                     strcmp(node->dir, first->dir) != 0))
            continue;
        node->selected = true;
        if (op->zk->config.polite_break)
            hf__zk_set(op, node->path, HF__ZK_REVOKE, sizeof HF__ZK_REVOKE - 1, -1);
        else
            hf__zk_delete(op, node->path);
    }
}

static void break_claims(hf__zk_op *op)
{
    hf__zk_walk *walk = op->state;

    if (!hf__zk_batch(op, walk->node_count, on_broken))
        return;
    for (size_t i = 0; i < walk->entry_count; i++) {
        size_t before = op->count;
        if (!is_selected(op, &walk->entries[i]))
            continue;
        break_nodes(op, walk, &walk->entries[i]);
        walk->entries[i].first = before; /* from here on, the range refers to op->calls */
        walk->entries[i].count = op->count - before;
        walk->entries[i].entry.held = true;
        walk->entries[i].entry.place = -1;
    }
    hf__zk_batch_sent(op);
}

/* Returns the node of the selected claim if it holds, or NULL. */
static const char *find_grant(const hf__zk_op *op)
{
    const hf__zk_walk *walk = op->state;

    for (size_t i = 0; i < walk->entry_count; i++)
        if (walk->entries[i].entry.held && is_selected(op, &walk->entries[i]))
            return walk->nodes[walk->entries[i].first].path;
    return NULL;
}

static void answer(hf__zk_op *op, bool found)
{
    op->request->status = HF_OK;
    op->request->verdict.found = found;
    hf__zk_op_done(op);
}

static void on_forgotten(hf__zk_op *op)
{
    int rc = hf__zk_batch_rc(op);

    if (rc != ZOK)
        hf__zk_op_fail_rc(op, rc);
    else
        answer(op, op->calls[0].first_rc != ZNONODE);
}

/* Contract 30. A mark that was deleted and written again has the same version, so the delete depends on the grant. */
static void forget(hf__zk_op *op, const char *grant)
{
    char         *mark = hf__zk_mark_path(op->zk->config.buckets_dir, op->request->name, op->request->name_len);
    hf__zk_change changes[] = {
        {.type = HF__ZK_CHECK_OP, .path = grant, .version = -1},
        {.type = HF__ZK_DELETE_OP, .path = mark},
    };

    if (grant == NULL) {
        answer(op, false);
    } else if (mark == NULL) {
        hf__zk_op_fail(op, HF_EEXHAUSTED, "out of memory for a path");
    } else if (hf__zk_batch(op, 1, on_forgotten)) {
        hf__zk_multi(op, changes, 2);
        hf__zk_batch_sent(op);
    }
    free(mark);
}

static void on_walked(hf__zk_op *op)
{
    if (op->request->breaking.forgets)
        forget(op, find_grant(op));
    else
        break_claims(op);
}

static void on_broken(hf__zk_op *op)
{
    const hf__zk_walk *walk = op->state;
    int                rc = hf__zk_batch_rc(op);

    if (rc != ZOK) {
        hf__zk_op_fail_rc(op, rc);
        return;
    }
    for (size_t i = 0; i < walk->entry_count; i++) {
        const hf__zk_entry *e = &walk->entries[i];
        bool                any = false;
        for (size_t c = 0; e->entry.place == -1 && c < e->count; c++)
            any = any || op->calls[e->first + c].rc == ZOK;
        op->request->verdict.removed += any;
    }
    op->request->status = HF_OK;
    hf__zk_op_done(op);
}

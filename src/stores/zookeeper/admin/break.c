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
#include "stores/zookeeper/marks/mark.h"
#include "stores/zookeeper/protocol/node_data.h"
#include "stores/zookeeper/protocol/queue.h"
#include "stores/zookeeper/session/call.h"
#include "stores/zookeeper/session/operation.h"

/* The first calls of a batch that removes the mark. */
enum { READ_CLOCK, GET_MARK, DELETE_MARK, MARK_CALLS };

static hf__zk_step on_caught_up, on_walked, on_broken;

/* A server that lags or is cut off would not show the newest claims. */
void hf__zk_break_start(hf__zk_op *op)
{
    hf_id id;

    if (op->request != NULL && op->request->claim_hex != NULL && !hf__id_parse(&id, op->request->claim_hex)) {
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

static bool is_polite(const hf__zk_op *op)
{
    return op->zk->config.polite_break && !op->request->forgets;
}

static bool is_selected(const hf__zk_op *op, const hf__zk_entry *e)
{
    if (op->request->claim_hex == NULL)
        return e->entry.held;
    return strcasecmp(op->request->claim_hex, e->entry.claim) == 0;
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
        if (is_polite(op))
            hf__zk_set(op, node->path, HF__ZK_REVOKE, sizeof HF__ZK_REVOKE - 1, -1);
        else
            hf__zk_delete(op, node->path);
    }
}

static bool removes_mark(const hf__zk_op *op)
{
    return op->request->claim_hex == NULL && !is_polite(op);
}

/* The mark goes before the grants, so that the next waiter does not find it. A user without access to the marks may
 * still break a name that has none. */
static void break_mark(hf__zk_op *op)
{
    char *path = hf__zk_mark_path(op->zk->config.buckets_dir, op->request->name, op->request->name_len);

    if (path == NULL) {
        hf__zk_call_out_of_memory(op);
        return;
    }
    hf__zk_mark_read(op, path);
    hf__zk_delete(op, path);
    op->calls[READ_CLOCK].optional = op->calls[DELETE_MARK].optional = true;
    free(path);
}

/* Adds the mark to verdict.removed. Returns the error that kept it from being removed, or ZOK. */
static int count_mark(hf__zk_op *op)
{
    hf__stored_mark mark;
    int             state = hf__zk_mark_from_reply(&op->calls[GET_MARK], op->calls[READ_CLOCK].stat.mtime, &mark);
    int             rc = op->calls[DELETE_MARK].rc;

    op->request->verdict.removed += rc == ZOK && state != HF__ZK_MARK_EXPIRED;
    return state == HF__ZK_MARK_ABSENT || rc == ZNONODE ? ZOK : rc;
}

static void on_walked(hf__zk_op *op)
{
    hf__zk_walk *walk = op->state;

    if (!hf__zk_batch(op, MARK_CALLS + walk->node_count, on_broken))
        return;
    if (removes_mark(op))
        break_mark(op);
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

static void on_broken(hf__zk_op *op)
{
    const hf__zk_walk *walk = op->state;
    int                rc = hf__zk_batch_rc(op);

    if (rc == ZOK && removes_mark(op))
        rc = count_mark(op);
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

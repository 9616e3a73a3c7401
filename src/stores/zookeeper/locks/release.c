/* SPDX-License-Identifier: MIT */
/*
 * The release operation. It removes the claim's nodes (session/cleanup.h), with two exceptions.
 *
 * A downgrade works as in Curator 5.5 and later. It creates a reader node with the writer's sequence number and then
 * deletes the writer node, so that all waiters stay behind it.
 *
 * A release with keep_ms leaves the name taken for a while. A node cannot outlive its session, so the client must
 * stay open. The claim remains in the table without renewals, and is cleaned up like any other when its lease
 * expires. The new lease is written into the node, which fires the next waiter's watch.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "stores/zookeeper/locks/locks.h"
#include "stores/zookeeper/protocol/node_data.h"
#include "stores/zookeeper/protocol/path.h"
#include "stores/zookeeper/protocol/queue.h"
#include "stores/zookeeper/session/call.h"
#include "stores/zookeeper/session/claim.h"
#include "stores/zookeeper/session/cleanup.h"
#include "stores/zookeeper/session/operation.h"
#include "stores/zookeeper/session/revocation.h"
#include "stores/zookeeper/session/watch.h"

static hf__zk_step on_downgrade_listed, on_reader_created, on_writer_deleted, on_kept;

/* ---- downgrade ---- */

static char *reader_path(int layout, const hf__zk_claim *claim)
{
    const char *marker = hf__zk_marker(layout, HF__ZK_READER), *node = claim->node;
    size_t      len = strlen(claim->dir) + strlen(claim->prefix) + strlen(marker) + 16;
    char       *path = malloc(len);

    if (path != NULL)
        snprintf(path, len, "%s/%s%s%s", claim->dir, claim->prefix, marker, node + strlen(node) - 10);
    return path;
}

static void end_downgrade(hf__zk_op *op, bool found)
{
    hf__zk_claim *claim = op->claim;

    claim->downgrading = false;
    if (op->request != NULL) {
        op->request->status = HF_OK;
        op->request->verdict.found = found;
    }
    if (found) {
        hf__zk_claim_set_node(claim, op->state);
        claim->mode = HF_MODE_SHARED;
        hf__zk_revocation_watch(op->zk, claim);
    } else {
        claim->in_doubt = true; /* search for both nodes and remove them */
        hf__zk_cleanup(op->zk, claim);
    }
    hf__zk_op_done(op);
}

static void delete_writer(hf__zk_op *op)
{
    if (!hf__zk_batch(op, 1, on_writer_deleted))
        return;
    hf__zk_watch_leave(op->claim); /* its own delete is no revocation */
    hf__zk_delete(op, op->claim->node);
    hf__zk_batch_sent(op);
}

static void on_writer_deleted(hf__zk_op *op)
{
    int rc = hf__zk_batch_rc(op);

    if (rc != ZOK)
        hf__zk_op_fail_rc(op, rc);
    else
        end_downgrade(op, op->calls[0].rc == ZOK);
}

static void on_reader_created(hf__zk_op *op)
{
    int rc = hf__zk_batch_rc(op);

    if (rc != ZOK)
        hf__zk_op_fail_rc(op, rc);
    else if (op->calls[0].rc == ZNONODE)
        end_downgrade(op, false);
    else
        delete_writer(op);
}

static void create_reader(hf__zk_op *op)
{
    hf_claim as_reader = *op->request->claim;

    op->node_data = op->node_data != NULL ? op->node_data : malloc(HF__ZK_NODE_DATA_MAX);
    if (op->node_data == NULL) {
        hf__zk_op_fail(op, HF_EEXHAUSTED, "out of memory for a node");
        return;
    }
    op->node_data_len = hf__zk_node_data_write(op->zk->base.env, &as_reader, op->node_data);
    if (!hf__zk_batch(op, 1, on_reader_created))
        return;
    hf__zk_create(op, op->state, op->node_data, op->node_data_len, HF__ZK_EPHEMERAL_NODE);
    hf__zk_batch_sent(op);
}

/* An earlier downgrade got no reply. The list shows how far it came. */
static void on_downgrade_listed(hf__zk_op *op)
{
    const char *reader = hf__zk_basename(op->state), *writer = hf__zk_basename(op->claim->node);
    bool        has_reader = false, has_writer = false;
    int         rc = hf__zk_batch_rc(op);

    if (rc != ZOK) {
        hf__zk_op_fail_rc(op, rc);
        return;
    }
    for (size_t n = 0; n < op->calls[1].count; n++) {
        has_reader = has_reader || strcmp(op->calls[1].names[n], reader) == 0;
        has_writer = has_writer || strcmp(op->calls[1].names[n], writer) == 0;
    }
    if (has_writer && has_reader)
        delete_writer(op);
    else if (has_writer)
        create_reader(op);
    else
        end_downgrade(op, has_reader);
}

static void downgrade(hf__zk_op *op)
{
    bool is_retry = op->claim->downgrading;

    if (op->free_state != NULL)
        op->free_state(op->state);
    op->claim->downgrading = true; /* until the outcome is known */
    op->state = reader_path(op->zk->config.rules.layout, op->claim);
    op->free_state = free;
    if (op->state == NULL) {
        hf__zk_op_fail(op, HF_EEXHAUSTED, "out of memory for a path");
        return;
    }
    if (!is_retry) {
        create_reader(op);
    } else if (hf__zk_batch(op, 2, on_downgrade_listed)) {
        hf__zk_barrier(op);
        hf__zk_children(op, op->claim->dir, NULL);
        hf__zk_batch_sent(op);
    }
}

/* ---- keep ---- */

static bool format_kept_data(hf__zk_op *op)
{
    hf_claim claim = *op->request->claim;

    op->node_data = op->node_data != NULL ? op->node_data : malloc(HF__ZK_NODE_DATA_MAX);
    if (op->node_data == NULL)
        return false;
    claim.lease_ms = op->request->release.keep_ms;
    op->node_data_len = hf__zk_node_data_write(op->zk->base.env, &claim, op->node_data);
    return true;
}

static void keep(hf__zk_op *op)
{
    hf__zk_claim *claim = op->claim;

    if (!format_kept_data(op)) {
        hf__zk_op_fail(op, HF_EEXHAUSTED, "out of memory for a node");
        return;
    }
    claim->kept = true;
    hf__zk_claim_set_lease(op->zk, claim, op->request->release.keep_ms);
    if (!hf__zk_batch(op, claim->permit_count > 0 ? claim->permit_count : 1, on_kept))
        return;
    if (claim->permit_count == 0)
        hf__zk_set(op, claim->node, op->node_data, op->node_data_len, -1);
    for (size_t i = 0; i < claim->permit_count; i++)
        hf__zk_set(op, claim->permits[i], op->node_data, op->node_data_len, -1);
    hf__zk_batch_sent(op);
}

/* A claim that was broken in the meantime is not kept. */
static void on_kept(hf__zk_op *op)
{
    int  rc = hf__zk_batch_rc(op);
    bool all = true;

    if (rc != ZOK) {
        hf__zk_op_fail_rc(op, rc);
        return;
    }
    for (size_t i = 0; i < op->count; i++)
        all = all && op->calls[i].rc == ZOK;
    if (!all)
        hf__zk_cleanup(op->zk, op->claim);
    op->request->status = HF_OK;
    op->request->verdict.found = all;
    hf__zk_op_done(op);
}

/* ---- the operation ---- */

static void complete(hf__zk_op *op, bool found)
{
    op->request->status = HF_OK;
    op->request->verdict.found = found;
    hf__zk_op_done(op);
}

void hf__zk_release_start(hf__zk_op *op)
{
    hf__zk_claim *claim;

    if (op->request == NULL) {
        hf__zk_op_done(op);
        return;
    }
    claim = hf__zk_claim_find(op->zk, &op->request->claim->id);
    if (claim != NULL && claim->session != op->zk->session) {
        hf__zk_claim_drop(op->zk, claim);
        claim = NULL;
    }
    if (claim == NULL) {
        complete(op, false);
        return;
    }
    if (claim->dead) { /* it has expired, or an earlier release got no reply */
        hf__zk_op_park(op, &claim->after_cleanup);
        hf__zk_cleanup(op->zk, claim);
        return;
    }
    if (op->claim != NULL)
        hf__zk_claim_unref(op->claim); /* the operation was restarted */
    op->claim = hf__zk_claim_ref(claim);
    if (op->request->release.to_shared) {
        if (claim->node == NULL)
            complete(op, false);
        else if (claim->mode == HF_MODE_SHARED && !claim->downgrading)
            complete(op, true);
        else
            downgrade(op);
        return;
    }
    if (op->request->release.keep_ms > 0 && claim->held) {
        keep(op);
        return;
    }
    claim->dead = claim->cleaning_up = true;
    hf__zk_claim_clear_lease(op->zk, claim);
    op->internal = true; /* continues even if the request times out */
    hf__zk_remove_nodes(op);
}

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

#include "base/clock.h"
#include "stores/zookeeper/path.h"
#include "stores/zookeeper/store.h"

#define RETRY_MS 1000

static hf__zk_step on_listed, on_removed, on_downgrade_listed, on_reader_created, on_writer_deleted;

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
    hf__zk_sync(op, claim->queue_dir);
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

static void hf__zk_remove_nodes(hf__zk_op *op)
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

static void cleanup_start(hf__zk_op *op)
{
    hf__zk_remove_nodes(op);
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
    op = hf__zk_op_new(zk, NULL, cleanup_start, false);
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
        hf__zk_sync(op, op->claim->dir);
        hf__zk_children(op, op->claim->dir, NULL);
        hf__zk_batch_sent(op);
    }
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
    if (op->request->to_shared) {
        if (claim->node == NULL)
            complete(op, false);
        else if (claim->mode == HF_MODE_SHARED && !claim->downgrading)
            complete(op, true);
        else
            downgrade(op);
        return;
    }
    if (op->request->keep_ms > 0 && claim->held) {
        hf__zk_keep(op);
        return;
    }
    claim->dead = claim->cleaning_up = true;
    hf__zk_claim_clear_lease(op->zk, claim);
    op->internal = true; /* continues even if the request times out */
    hf__zk_remove_nodes(op);
}

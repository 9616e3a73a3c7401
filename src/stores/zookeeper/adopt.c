/* SPDX-License-Identifier: MIT */
/*
 * A semaphore's attempt that is asked again, after its permits were made: are they still there? Where an answer was
 * lost, each node that bears the claim's id is asked whose it is, and is adopted or removed.
 */
#include <stdlib.h>
#include <string.h>

#include "stores/zookeeper/path.h"
#include "stores/zookeeper/store.h"

#define NODES_MAX (HF__ZK_WEIGHT_MAX + 2)

static hf__zk_step on_owners_checked, on_nodes_removed;

static bool has_name(const hf__zk_call *call, const char *name)
{
    for (size_t i = 0; i < call->count; i++)
        if (strcmp(call->names[i], name) == 0)
            return true;
    return false;
}

void hf__zk_on_held_permits_listed(hf__zk_op *op)
{
    hf__zk_claim *claim = op->claim;
    int           rc = hf__zk_batch_rc(op);
    bool          all = true;

    if (rc != ZOK) {
        hf__zk_op_fail_rc(op, rc);
        return;
    }
    for (size_t i = 0; i < claim->permit_count; i++)
        all = all && has_name(&op->calls[2], hf__zk_basename(claim->permits[i]));
    /* A recovered claim may have created its permits after losing its queue node. */
    if (all && (int64_t)hf__zk_permits_count(op, &op->calls[2]) > op->requested.limit) {
        hf__zk_permits_leave(op);
        return;
    }
    if (all && claim->permit_count > 0) {
        hf__zk_grant(op);
        return;
    }
    hf__zk_claim_reset(claim);
    claim->in_doubt = true; /* some of its permits may remain */
    hf__zk_permit_look(op);
}

/* Frees the paths. */
static void remove_all(hf__zk_op *op, char **paths, size_t count)
{
    hf__zk_claim_reset(op->claim);
    op->claim->in_doubt = true;
    if (hf__zk_batch(op, count, on_nodes_removed)) {
        for (size_t i = 0; i < count; i++)
            if (paths[i] != NULL)
                hf__zk_delete(op, paths[i]);
        hf__zk_batch_sent(op);
    }
    for (size_t i = 0; i < count; i++)
        free(paths[i]);
}

static void check_owners(hf__zk_op *op, char **paths, size_t count)
{
    hf__zk_claim_reset(op->claim);
    if (hf__zk_batch(op, count, on_owners_checked)) {
        for (size_t i = 0; i < count; i++)
            if (paths[i] != NULL)
                hf__zk_exists(op, paths[i])->path = strdup(paths[i]);
        hf__zk_batch_sent(op);
    }
    for (size_t i = 0; i < count; i++)
        free(paths[i]);
}

void hf__zk_permits_leave(hf__zk_op *op)
{
    hf__zk_claim *claim = op->claim;
    char        **paths = claim->permits;
    size_t        count = claim->permit_count;

    claim->permits = NULL;
    claim->permit_count = 0;
    remove_all(op, paths, count);
    free(paths);
}

/* After a lost reply, checks which session owns each node with the claim's id. If the permit folder also contains a
 * mutex, it is unknown which of the two saw the other first, so the permits are removed. */
void hf__zk_on_recovery_listed(hf__zk_op *op)
{
    char  *paths[NODES_MAX];
    size_t count = 0;
    int    rc = hf__zk_batch_rc(op), role;

    if (rc != ZOK) {
        hf__zk_op_fail_rc(op, rc);
        return;
    }
    for (size_t i = 1; i < op->count; i++)
        for (size_t n = 0; n < op->calls[i].count && count < NODES_MAX; n++)
            if (hf__zk_claim_has_prefix(op->claim, op->calls[i].names[n]))
                paths[count++] =
                    hf__zk_join(i == 1 ? op->claim->queue_dir : op->claim->permit_dir, op->calls[i].names[n]);
    if (hf__zk_permits_beside_others(op, &op->calls[2], &role))
        remove_all(op, paths, count);
    else
        check_owners(op, paths, count);
}

static bool recover_permits(hf__zk_op *op)
{
    hf__zk_claim *claim = op->claim;

    for (size_t i = 0; i < op->count; i++) {
        const hf__zk_call *call = &op->calls[i];
        if (call->rc != ZOK || call->path == NULL || call->stat.ephemeralOwner != op->session)
            return false;
        if (!hf__zk_claim_is_permit(claim, call->path))
            hf__zk_claim_set_node(claim, call->path);
        else if (!hf__zk_claim_add_permit(claim, call->path))
            return false;
        if (claim->fence == 0 || (claim->permit_count > 0 && call->stat.czxid < claim->fence))
            claim->fence = call->stat.czxid;
    }
    return true;
}

/* The attempt continues with either all its permits, or a queue node and no permit. Any other remains are removed. */
static void on_owners_checked(hf__zk_op *op)
{
    hf__zk_claim *claim = op->claim;
    int           rc = hf__zk_batch_rc(op);
    size_t        count = 0;
    char         *paths[NODES_MAX];

    if (rc != ZOK) {
        claim->in_doubt = true;
        hf__zk_op_fail_rc(op, rc);
        return;
    }
    if (recover_permits(op) && (claim->permit_count == 0 || claim->permit_count == (size_t)op->requested.weight) &&
        (claim->permit_count == 0 || claim->node == NULL)) {
        claim->in_doubt = false;
        claim->held = claim->permit_count > 0;
        hf__zk_permit_look(op);
        return;
    }
    for (size_t i = 0; i < op->count; i++)
        if (op->calls[i].path != NULL)
            paths[count++] = strdup(op->calls[i].path);
    remove_all(op, paths, count);
}

static void on_nodes_removed(hf__zk_op *op)
{
    int rc = hf__zk_batch_rc(op);

    if (rc != ZOK) {
        hf__zk_op_fail_rc(op, rc);
        return;
    }
    op->claim->in_doubt = false;
    hf__zk_permit_look(op);
}

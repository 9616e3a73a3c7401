/* SPDX-License-Identifier: MIT */
/*
 * The attempt for semaphores.
 *
 * In the layout of Curator's InterProcessSemaphoreV2, the head of the queue "locks" creates its permits in "leases"
 * if they fit, and then leaves the queue. If they do not fit, the head watches "leases". Every other waiter watches
 * its predecessor. Kazoo's Semaphore works the same way, with the permits in the name's own folder and the queue in
 * a sibling folder.
 *
 * Curator's clients agree on the limit by convention. Our nodes state their limit, so that a different one is
 * detected. Kazoo stores the limit permanently in the folder and rejects any other, and so does this store in that
 * layout.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "stores/zookeeper/path.h"
#include "stores/zookeeper/store.h"

static hf__zk_step on_listed, on_limit_read, on_blocker_read, on_permits_created, on_limit_written;

static bool is_kazoo(const hf__zk_op *op)
{
    return op->zk->config.rules.layout == HF__ZK_KAZOO;
}

size_t hf__zk_permits_count(const hf__zk_op *op, const hf__zk_call *folder)
{
    hf__zk_contender contender;
    size_t           count = 0;

    for (size_t i = 0; i < folder->count; i++)
        count += is_kazoo(op) ? hf__zk_is_kazoo_permit(folder->names[i])
                              : hf__zk_contender_parse(&op->zk->config.rules, folder->names[i], &contender);
    return count;
}

/* In Curator's layout the children of the name's folder reveal other kinds of lock. In Kazoo's its data is the
 * limit. */
static void read_folder(hf__zk_op *op)
{
    if (is_kazoo(op))
        hf__zk_get(op, op->claim->dir, NULL);
    else
        hf__zk_children(op, op->claim->dir, NULL);
}

static void create_folders(hf__zk_op *op)
{
    char limit[24];

    snprintf(limit, sizeof limit, "%" PRId64, op->requested.limit);
    hf__zk_create_parents(op, op->claim->queue_dir);
    hf__zk_create_folder(op, op->claim->permit_dir, is_kazoo(op) ? limit : "");
}

static void create(hf__zk_op *op, bool with_parents)
{
    hf__zk_claim *claim = op->claim;
    size_t        parents = with_parents ? hf__zk_depth(claim->queue_dir) + 1 : 0;

    if (!hf__zk_next_round(op) || !hf__zk_batch(op, parents + 4, on_listed))
        return;
    if (with_parents)
        create_folders(op);
    hf__zk_create_claim(op, claim->queue_dir, HF__ZK_MUTEX);
    hf__zk_children(op, claim->queue_dir, NULL);
    hf__zk_children(op, claim->permit_dir, NULL);
    read_folder(op);
    hf__zk_batch_sent(op);
}

static void list_both(hf__zk_op *op, hf__zk_step *step)
{
    if (!hf__zk_next_round(op) || !hf__zk_batch(op, 4, step))
        return;
    hf__zk_sync(op, op->claim->queue_dir);
    hf__zk_children(op, op->claim->queue_dir, NULL);
    hf__zk_children(op, op->claim->permit_dir, NULL);
    if (is_kazoo(op))
        read_folder(op);
    hf__zk_batch_sent(op);
}

void hf__zk_permit_look(hf__zk_op *op)
{
    hf__zk_claim *claim = op->claim;
    bool          unconfirmed = !claim->held && claim->permit_count > 0; /* created after the request timed out */

    if (claim->in_doubt || unconfirmed)
        list_both(op, hf__zk_on_recovery_listed);
    else if (claim->held)
        list_both(op, hf__zk_on_held_permits_listed);
    else if (claim->node != NULL)
        list_both(op, on_listed);
    else
        create(op, false);
}

void hf__zk_semaphore_start(hf__zk_op *op)
{
    if (!hf__zk_attempt_begin(op))
        return;
    if (op->requested.weight < 1 || op->requested.weight > op->requested.limit)
        hf__zk_op_fail(op, HF_EINVALID, "a claim above the limit can never be granted");
    else if (op->requested.weight > HF__ZK_WEIGHT_MAX)
        hf__zk_op_fail(op, HF_EUNSUPPORTED, "in ZooKeeper each permit is a node, and a grant has at most %d",
                       HF__ZK_WEIGHT_MAX);
    else
        hf__zk_permit_look(op);
}

/* ---- creating the permits ---- */

static void create_permits(hf__zk_op *op)
{
    hf__zk_claim *claim = op->claim;

    if (!hf__zk_batch(op, (size_t)op->requested.weight + 2, on_permits_created))
        return;
    for (int64_t i = 0; i < op->requested.weight; i++)
        hf__zk_create_permit(op, i);
    hf__zk_delete(op, claim->node);
    if (is_kazoo(op))
        hf__zk_children(op, claim->permit_dir, NULL);
    hf__zk_batch_sent(op);
}

bool hf__zk_permits_beside_others(const hf__zk_op *op, const hf__zk_call *folder, int *role)
{
    hf__zk_contender contender;

    for (size_t i = 0; i < folder->count; i++) {
        if (!hf__zk_contender_parse(&op->zk->config.rules, folder->names[i], &contender))
            continue;
        *role = contender.role;
        return true;
    }
    return false;
}

static void withdraw_for_role(hf__zk_op *op, int role)
{
    hf__zk_withdraw_conflict(op, role == HF__ZK_READER || role == HF__ZK_WRITER ? HF_KIND_RW : HF_KIND_MUTEX, 0);
}

/* If a mutex and a semaphore reach a Kazoo folder at the same time, the second to create its node sees the first.
 * Also, a Kazoo client that lost its queue node without noticing may have overtaken this one, leaving too many
 * permits. */
static void verify_and_grant(hf__zk_op *op)
{
    const hf__zk_call *folder = &op->calls[op->count - 1];
    int                role;

    free(op->claim->node);
    op->claim->node = NULL;
    if (is_kazoo(op) && hf__zk_permits_beside_others(op, folder, &role))
        withdraw_for_role(op, role);
    else if (is_kazoo(op) && (int64_t)hf__zk_permits_count(op, folder) > op->requested.limit)
        hf__zk_permits_leave(op);
    else
        hf__zk_grant(op);
}

/* If the queue node was removed in the meantime, another contender became the head and may have taken permits too.
 * If the folder was missing for some of the creates, the grant is incomplete. */
static void on_permits_created(hf__zk_op *op)
{
    int  rc = hf__zk_batch_rc(op);
    bool queue_node_gone = op->calls[op->requested.weight].rc == ZNONODE, folder_gone = false, already_exists = false;

    for (size_t i = 0; i < op->count; i++) {
        folder_gone = folder_gone || (op->calls[i].creates && op->calls[i].rc == ZNONODE);
        already_exists = already_exists || (op->calls[i].creates && op->calls[i].rc == ZNODEEXISTS);
    }
    if (rc != ZOK) {
        op->claim->in_doubt = true;
        hf__zk_op_fail_rc(op, rc);
    } else if (queue_node_gone || (folder_gone && op->claim->permit_count > 0)) {
        hf__zk_permits_leave(op);
    } else if (folder_gone) {
        hf__zk_claim_reset(op->claim);
        create(op, true);
    } else if (already_exists) { /* most likely left by an earlier session of this client */
        op->claim->in_doubt = true;
        hf__zk_permit_look(op);
    } else if (op->claim->permit_count != (size_t)op->requested.weight) {
        op->claim->in_doubt = true;
        hf__zk_op_fail_rc(op, ZSESSIONEXPIRED);
    } else {
        verify_and_grant(op);
    }
}

/* ---- evaluating the queue ---- */

static char *first_permit(const hf__zk_op *op, const hf__zk_call *permits)
{
    hf__zk_queue queue;
    char        *path = NULL;

    for (size_t i = 0; is_kazoo(op) && i < permits->count; i++)
        if (hf__zk_is_kazoo_permit(permits->names[i]))
            return hf__zk_join(op->claim->permit_dir, permits->names[i]);
    if (is_kazoo(op) || !hf__zk_queue_make(&queue, &op->zk->config.rules, permits->names, permits->count))
        return NULL;
    if (queue.count > 0)
        path = hf__zk_join(op->claim->permit_dir, queue.contenders[0].name);
    hf__zk_queue_finish(&queue);
    return path;
}

/* calls[0] reads the watched node, calls[1] a permit, and calls[2] the head of the queue. */
static void read_blockers(hf__zk_op *op, const hf__zk_decision *decision, char *permit, hf__zk_step *step)
{
    hf__zk_claim *claim = op->claim;
    bool          first = decision->answer == HF__ZK_HOLDS;
    char         *head = first ? NULL : hf__zk_join(claim->queue_dir, decision->head->name);
    char         *blocker = first ? strdup(claim->permit_dir) : hf__zk_join(claim->queue_dir, decision->blocker->name);
    hf__zk_watch *watch = blocker != NULL && op->request->queue ? hf__zk_watch_get(op->zk, blocker) : NULL;

    op->place = first ? 0 : decision->place;
    if (blocker == NULL || (!first && head == NULL) || (op->request->queue && watch == NULL)) {
        hf__zk_op_fail(op, HF_EEXHAUSTED, "out of memory for a watch");
    } else if (hf__zk_batch(op, 3, step)) {
        if (claim->watch == watch)
            watch = NULL;
        if (first)
            hf__zk_children(op, blocker, watch);
        else
            hf__zk_get(op, blocker, watch);
        if (permit != NULL || head != NULL)
            hf__zk_get(op, permit != NULL ? permit : head, NULL);
        if (permit != NULL && head != NULL)
            hf__zk_get(op, head, NULL);
        hf__zk_batch_sent(op);
    }
    free(head);
    free(blocker);
}

/* Withdraws the claim and returns true if the other contenders use a different limit. */
static bool withdraw_if_limit_differs(hf__zk_op *op)
{
    if (op->blocker.limit == 0 || op->blocker.limit == op->requested.limit)
        return false;
    hf__zk_withdraw_conflict(op, HF_KIND_SEMAPHORE, op->blocker.limit);
    return true;
}

static void parse_blocker(hf__zk_op *op, const hf__zk_call *call)
{
    hf__zk_node_data_read(call->data, call->data_len, &op->blocker);
    if (call->rc == ZOK && op->blocker.holder.since_ms == 0)
        op->blocker.holder.since_ms = call->stat.ctime;
}

/* The permits fit this claim's limit. Takes them if the holders use the same limit. */
static void on_limit_read(hf__zk_op *op)
{
    int rc = hf__zk_batch_rc(op);

    if (rc != ZOK) {
        hf__zk_op_fail_rc(op, rc);
        return;
    }
    parse_blocker(op, &op->calls[0]);
    if (!withdraw_if_limit_differs(op))
        create_permits(op);
}

static bool fits(const hf__zk_op *op, int64_t weight)
{
    return (int64_t)op->used + weight <= op->requested.limit;
}

static void on_blocker_read(hf__zk_op *op)
{
    const hf__zk_call *blocker = &op->calls[0];
    int                rc = hf__zk_batch_rc(op);
    bool               first = op->place == 0, head_fits;
    hf__zk_node_data   head = {.weight = 1};

    if (rc != ZOK) {
        hf__zk_op_fail_rc(op, rc);
        return;
    }
    if (first)
        op->used = hf__zk_permits_count(op, blocker);
    if ((blocker->rc == ZNONODE && !first) || (first && fits(op, op->requested.weight))) {
        hf__zk_permit_look(op); /* the nodes changed since the list */
        return;
    }
    if (op->count > 1)
        parse_blocker(op, &op->calls[1]);
    if (!first)
        hf__zk_node_data_read(op->calls[op->count - 1].data, op->calls[op->count - 1].data_len, &head);
    if (withdraw_if_limit_differs(op))
        return;
    head_fits = !first && head.weight > 0 && fits(op, head.weight);
    if (op->request->queue)
        hf__zk_refuse(op, op->place + (head_fits ? 0 : 1));
    else
        hf__zk_withdraw(op, NULL);
}

static void check_limit(hf__zk_op *op, const char *permit)
{
    if (!hf__zk_batch(op, 1, on_limit_read))
        return;
    hf__zk_get(op, permit, NULL);
    hf__zk_batch_sent(op);
}

/* Writes the limit into an existing folder without data. The version check lets only one concurrent writer win. */
static void write_limit(hf__zk_op *op, int version)
{
    char limit[24];
    int  len = snprintf(limit, sizeof limit, "%" PRId64, op->requested.limit);

    if (!hf__zk_batch(op, 1, on_limit_written))
        return;
    hf__zk_set(op, op->claim->dir, limit, (size_t)len, version);
    hf__zk_batch_sent(op);
}

static void on_limit_written(hf__zk_op *op)
{
    int rc = op->calls[0].rc;

    if (hf__zk_is_lost(rc) || rc == ZNOAUTH)
        hf__zk_op_fail_rc(op, rc);
    else
        hf__zk_permit_look(op);
}

/* As hf__zk_limit_read(). `folder` is NULL in Curator's layout, which stores no limit there. */
static int64_t limit_of(const hf__zk_call *folder)
{
    return folder == NULL || folder->rc != ZOK ? -1 : hf__zk_limit_read(folder->data, folder->data_len);
}

static void proceed_as_head(hf__zk_op *op, const hf__zk_decision *decision, const hf__zk_call *permits,
                            const hf__zk_call *folder)
{
    int64_t limit = limit_of(folder);
    char   *permit = first_permit(op, permits);

    if (!fits(op, op->requested.weight))
        read_blockers(op, decision, permit, on_blocker_read);
    else if (op->used == 0 && limit == 0)
        write_limit(op, folder->stat.version);
    else if (permit != NULL && limit <= 0)
        check_limit(op, permit);
    else
        create_permits(op); /* children that are not permits are ignored */
    free(permit);
}

static void apply_decision(hf__zk_op *op, const hf__zk_decision *decision, const hf__zk_call *permits,
                           const hf__zk_call *folder)
{
    int64_t limit = limit_of(folder);
    char   *permit;

    op->used = hf__zk_permits_count(op, permits);
    if (decision->answer == HF__ZK_EXHAUSTED) {
        hf__zk_withdraw_exhausted(op);
    } else if (decision->answer == HF__ZK_CONFLICT) {
        hf__zk_withdraw_conflict(op, HF_KIND_RW, 0);
    } else if (limit > 0 && limit != op->requested.limit) {
        hf__zk_withdraw_conflict(op, HF_KIND_SEMAPHORE, limit);
    } else if (decision->answer == HF__ZK_HOLDS) {
        proceed_as_head(op, decision, permits, folder);
    } else {
        permit = first_permit(op, permits);
        read_blockers(op, decision, permit, on_blocker_read);
        free(permit);
    }
}

/* Withdraws the claim and returns true if a mutex, reader or writer uses the name. */
static bool withdraw_if_other_kind(hf__zk_op *op, const hf__zk_call *children)
{
    int role;

    if (!hf__zk_permits_beside_others(op, children, &role))
        return false;
    withdraw_for_role(op, role);
    return true;
}

static void evaluate_queue(hf__zk_op *op, const hf__zk_call *children, const hf__zk_call *permits,
                           const hf__zk_call *folder)
{
    hf__zk_decision decision;
    hf__zk_queue    queue;

    if (!hf__zk_queue_make(&queue, &op->zk->config.rules, children->names, children->count)) {
        hf__zk_op_fail(op, HF_EEXHAUSTED, "out of memory for a list of nodes");
        return;
    }
    decision = hf__zk_decide(&queue, hf__zk_basename(op->claim->node));
    if (decision.answer == HF__ZK_MISSING) {
        if (!hf__zk_fail_if_broken(op))
            create(op, false);
    } else {
        apply_decision(op, &decision, permits, folder);
    }
    hf__zk_queue_finish(&queue);
}

static void on_listed(hf__zk_op *op)
{
    size_t             at = 0;
    int                rc = hf__zk_batch_rc(op);
    const hf__zk_call *first;

    while (at < op->count && !op->calls[at].creates)
        at++;
    first = at < op->count ? &op->calls[at] : NULL;
    at = first != NULL ? at : 0;
    if (rc != ZOK || op->claim->session != op->zk->session) {
        hf__zk_op_fail_rc(op, rc != ZOK ? rc : ZSESSIONEXPIRED);
    } else if (first != NULL && first->rc == ZNONODE && hf__zk_batch_forbidden_rc(op) != ZOK) {
        hf__zk_op_fail_rc(op, hf__zk_batch_forbidden_rc(op));
    } else if (first != NULL && first->rc == ZNONODE) {
        create(op, true);
    } else if (op->calls[at + 1].rc == ZNONODE) {
        if (!hf__zk_fail_if_broken(op))
            create(op, true);
    } else if (op->claim->node == NULL || op->claim->in_doubt) {
        hf__zk_permit_look(op);
    } else if (first == NULL || !withdraw_if_other_kind(op, &op->calls[is_kazoo(op) ? at + 2 : at + 3])) {
        evaluate_queue(op, &op->calls[at + 1], &op->calls[at + 2], is_kazoo(op) ? &op->calls[at + 3] : NULL);
    }
}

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

#include "stores/shared/queue_rule.h"
#include "stores/zookeeper/locks/attempt.h"
#include "stores/zookeeper/locks/locks.h"
#include "stores/zookeeper/locks/stay.h"
#include "stores/zookeeper/protocol/node_data.h"
#include "stores/zookeeper/protocol/path.h"
#include "stores/zookeeper/protocol/queue.h"
#include "stores/zookeeper/session/call.h"
#include "stores/zookeeper/session/claim.h"
#include "stores/zookeeper/session/folders.h"
#include "stores/zookeeper/session/operation.h"
#include "stores/zookeeper/session/watch.h"

#define WEIGHT_MAX 1000 /* the permits of a grant are created in one batch */
#define NODES_MAX (WEIGHT_MAX + 2)

static hf__zk_step on_listed, on_limit_read, on_blocker_read, on_permits_created, on_limit_written;
static hf__zk_step on_held_permits_listed, on_recovery_listed, on_owners_checked, on_nodes_removed;

static void remove_permits_and_retry(hf__zk_op *op);

static bool is_kazoo(const hf__zk_op *op)
{
    return op->zk->config.rules.layout == HF__ZK_KAZOO;
}

/* Skips children that are not permits, such as the folders of names below the semaphore. */
static size_t count_permits(const hf__zk_op *op, const hf__zk_call *folder)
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

/* calls[0] is a barrier, calls[1] lists the queue, and calls[2] the permits. */
static void list_both(hf__zk_op *op, hf__zk_step *step)
{
    if (!hf__zk_next_round(op) || !hf__zk_batch(op, 4, step))
        return;
    hf__zk_barrier(op);
    hf__zk_children(op, op->claim->queue_dir, NULL);
    hf__zk_children(op, op->claim->permit_dir, NULL);
    if (is_kazoo(op))
        read_folder(op);
    hf__zk_batch_sent(op);
}

/* Chooses the next step from the known state of the claim. */
static void continue_attempt(hf__zk_op *op)
{
    hf__zk_claim *claim = op->claim;
    bool          unconfirmed = !claim->held && claim->permit_count > 0; /* created after the request timed out */

    if (claim->in_doubt || unconfirmed)
        list_both(op, on_recovery_listed);
    else if (claim->held)
        list_both(op, on_held_permits_listed);
    else if (claim->node != NULL)
        list_both(op, on_listed);
    else
        create(op, hf__zk_is_far(op->zk));
}

static void on_stay_checked(hf__zk_op *op)
{
    if (!hf__zk_stay_finish(op))
        continue_attempt(op);
}

void hf__zk_semaphore_start(hf__zk_op *op)
{
    if (!hf__zk_attempt_begin(op))
        return;
    if (hf__claim_check_weight(&op->requested, &op->err) != HF_OK)
        hf__zk_op_fail(op, HF_EINVALID, "%s", op->err.text);
    else if (op->requested.weight > WEIGHT_MAX)
        hf__zk_op_fail(op, HF_EUNSUPPORTED,
                       "a grant on ZooKeeper has at most %d permits, because each permit is a node", WEIGHT_MAX);
    else if (hf__zk_may_stay(op))
        hf__zk_stay(op, on_stay_checked);
    else
        continue_attempt(op);
}

/* ---- creating the permits ---- */

static void create_permits(hf__zk_op *op)
{
    hf__zk_claim *claim = op->claim;

    if (!hf__zk_claim_reserve(op->zk, claim, op->requested.weight + 1)) {
        hf__zk_withdraw_full(op);
        return;
    }
    if (!hf__zk_batch(op, (size_t)op->requested.weight + 2, on_permits_created))
        return;
    for (int64_t i = 0; i < op->requested.weight; i++)
        hf__zk_create_permit(op, i);
    hf__zk_delete(op, claim->node);
    if (is_kazoo(op))
        hf__zk_children(op, claim->permit_dir, NULL);
    hf__zk_batch_sent(op);
}

/* True if the folder contains a mutex, a reader or a writer. */
static bool has_other_kind(const hf__zk_op *op, const hf__zk_call *folder, int *role)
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
    hf__zk_claim_reserve(op->zk, op->claim, op->requested.weight);
    if (is_kazoo(op) && has_other_kind(op, folder, &role))
        withdraw_for_role(op, role);
    else if (is_kazoo(op) && (int64_t)count_permits(op, folder) > op->requested.limit)
        remove_permits_and_retry(op);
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
        remove_permits_and_retry(op);
    } else if (folder_gone) {
        hf__zk_claim_reset(op->claim);
        create(op, true);
    } else if (already_exists) { /* most likely left by an earlier session of this client */
        op->claim->in_doubt = true;
        continue_attempt(op);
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
    hf__zk_watch *watch = blocker != NULL && op->request->attempt.queue ? hf__zk_watch_get(op->zk, blocker) : NULL;

    op->place = first ? 0 : decision->place;
    if (blocker == NULL || (!first && head == NULL) || (op->request->attempt.queue && watch == NULL)) {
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
        op->used = count_permits(op, blocker);
    if ((blocker->rc == ZNONODE && !first) || (first && fits(op, op->requested.weight))) {
        continue_attempt(op); /* the nodes changed since the list */
        return;
    }
    if (op->count > 1)
        parse_blocker(op, &op->calls[1]);
    if (!first)
        hf__zk_node_data_read(op->calls[op->count - 1].data, op->calls[op->count - 1].data_len, &head);
    if (withdraw_if_limit_differs(op))
        return;
    head_fits = !first && head.weight > 0 && fits(op, head.weight);
    if (op->request->attempt.queue)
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
        continue_attempt(op);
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

    op->used = count_permits(op, permits);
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

    if (!has_other_kind(op, children, &role))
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
    hf__zk_folders_note(op);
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
        continue_attempt(op);
    } else if (first == NULL || !withdraw_if_other_kind(op, &op->calls[is_kazoo(op) ? at + 2 : at + 3])) {
        evaluate_queue(op, &op->calls[at + 1], &op->calls[at + 2], is_kazoo(op) ? &op->calls[at + 3] : NULL);
    }
}

/* ---- recovering permits ---- */

/* A repeated attempt checks that its permits still exist. */
static void on_held_permits_listed(hf__zk_op *op)
{
    hf__zk_claim *claim = op->claim;
    int           rc = hf__zk_batch_rc(op);
    bool          all = true;

    if (rc != ZOK) {
        hf__zk_op_fail_rc(op, rc);
        return;
    }
    for (size_t i = 0; i < claim->permit_count; i++)
        all = all && hf__zk_has_child(&op->calls[2], hf__zk_basename(claim->permits[i]));
    /* A recovered claim may have created its permits after losing its queue node. */
    if (all && (int64_t)count_permits(op, &op->calls[2]) > op->requested.limit) {
        remove_permits_and_retry(op);
        return;
    }
    if (all && claim->permit_count > 0) {
        hf__zk_grant(op);
        return;
    }
    hf__zk_claim_reset(claim);
    claim->in_doubt = true; /* some of its permits may remain */
    continue_attempt(op);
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

static void remove_permits_and_retry(hf__zk_op *op)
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
static void on_recovery_listed(hf__zk_op *op)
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
    if (has_other_kind(op, &op->calls[2], &role))
        remove_all(op, paths, count);
    else
        check_owners(op, paths, count);
}

static bool recover_permits(hf__zk_op *op)
{
    hf__zk_claim *claim = op->claim;

    for (size_t i = 0; i < op->count; i++) {
        const hf__zk_call *call = &op->calls[i];
        if (call->rc != ZOK || call->path == NULL || call->stat.owner != op->session)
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
        continue_attempt(op);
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
    continue_attempt(op);
}

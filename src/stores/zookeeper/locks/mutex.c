/* SPDX-License-Identifier: MIT */
/*
 * The attempt for mutexes, readers and writers.
 *
 * The first attempt creates the claim's node and lists the folder in one round trip. The server handles both in
 * order, so the list has the node and all its predecessors. A later attempt lists after a barrier and finds the node
 * by its path. If the reply to the create was lost, it finds the node by the claim id in its name, and accepts it only
 * if the current session owns it.
 */
#include <stdlib.h>

#include "stores/zookeeper/locks/attempt.h"
#include "stores/zookeeper/locks/locks.h"
#include "stores/zookeeper/locks/once.h"
#include "stores/zookeeper/locks/stay.h"
#include "stores/zookeeper/protocol/node_data.h"
#include "stores/zookeeper/protocol/path.h"
#include "stores/zookeeper/protocol/queue.h"
#include "stores/zookeeper/session/call.h"
#include "stores/zookeeper/session/claim.h"
#include "stores/zookeeper/session/folders.h"
#include "stores/zookeeper/session/operation.h"
#include "stores/zookeeper/session/watch.h"

#define PERMIT_CHECKS_MAX 64                    /* children that are checked for being permits */
#define LIST_CALLS (1 + HF__ZK_MARK_READ_CALLS) /* the most that send_with_list() adds */

static hf__zk_step on_listed, on_owner_checked, on_blocker_read, on_semaphore_checked, continue_attempt;

static int role_of(const hf_claim *claim)
{
    if (claim->kind == HF_KIND_MUTEX)
        return HF__ZK_MUTEX;
    return claim->mode == HF_MODE_SHARED ? HF__ZK_READER : HF__ZK_WRITER;
}

/* Ends the batch with the calls that on_listed() evaluates. */
static void send_with_list(hf__zk_op *op)
{
    hf__zk_children(op, op->claim->queue_dir, NULL);
    if (op->requested.once != NULL)
        hf__zk_mark_read(op, op->claim->mark_path);
    hf__zk_batch_sent(op);
}

/* The call of the batch that creates the claim's node, or NULL. */
static const hf__zk_call *find_create(const hf__zk_op *op)
{
    for (size_t i = 0; i < op->count; i++)
        if (op->calls[i].creates)
            return &op->calls[i];
    return NULL;
}

/* The folder is missing, or may be: creates it and its ancestors first. */
static void create_with_parents(hf__zk_op *op)
{
    const char *dir = op->claim->queue_dir;

    if (!hf__zk_next_round(op) || !hf__zk_batch(op, hf__zk_depth(dir) + 1 + LIST_CALLS, on_listed))
        return;
    hf__zk_create_parents(op, dir);
    hf__zk_create_claim(op, dir, role_of(&op->requested));
    send_with_list(op);
}

static void create(hf__zk_op *op)
{
    if (!hf__zk_next_round(op) || !hf__zk_batch(op, 1 + LIST_CALLS, on_listed))
        return;
    hf__zk_create_claim(op, op->claim->queue_dir, role_of(&op->requested));
    send_with_list(op);
}

static void list_again(hf__zk_op *op)
{
    if (!hf__zk_next_round(op) || !hf__zk_batch(op, 1 + LIST_CALLS, on_listed))
        return;
    hf__zk_barrier(op);
    send_with_list(op);
}

static void continue_attempt(hf__zk_op *op)
{
    if (op->claim->node != NULL || op->claim->in_doubt)
        list_again(op);
    else if (hf__zk_is_far(op->zk))
        create_with_parents(op);
    else
        create(op);
}

static void on_once_created(hf__zk_op *op)
{
    if (hf__zk_batch_rc(op) == ZOK)
        hf__zk_once_created(op, find_create(op));
    on_listed(op);
}

/* Most names of once claims are new, so this creates the folder without asking first. */
static void create_once(hf__zk_op *op)
{
    size_t count = hf__zk_depth(op->claim->queue_dir) + HF__ZK_ONCE_CREATE_CALLS + LIST_CALLS;

    if (!hf__zk_next_round(op) || !hf__zk_batch(op, count, on_once_created))
        return;
    hf__zk_create_parents(op, op->claim->queue_dir);
    hf__zk_once_create(op);
    send_with_list(op);
}

/* The bucket's folders are optional calls, so the batch itself does not fail if they are forbidden. */
static void on_rights_tested(hf__zk_op *op)
{
    int rc = hf__zk_batch_rc(op);

    if (rc == ZOK && op->calls[op->count - 2].rc == ZNONODE)
        rc = hf__zk_batch_forbidden_rc(op);
    if (rc != ZOK) {
        hf__zk_op_fail_rc(op, rc);
        return;
    }
    op->claim->has_tested_rights = true;
    continue_attempt(op);
}

static void test_rights(hf__zk_op *op)
{
    if (!hf__zk_batch(op, HF__ZK_ONCE_CREATE_CALLS, on_rights_tested))
        return;
    hf__zk_once_test_rights(op);
    hf__zk_batch_sent(op);
}

static void recreate_once(hf__zk_op *op, int bucket_version)
{
    if (!hf__zk_next_round(op) || !hf__zk_batch(op, HF__ZK_ONCE_RECREATE_CALLS + LIST_CALLS, on_listed))
        return;
    hf__zk_once_recreate(op, bucket_version);
    send_with_list(op);
}

static void on_stay_checked(hf__zk_op *op)
{
    if (!hf__zk_stay_finish(op))
        continue_attempt(op);
}

void hf__zk_mutex_start(hf__zk_op *op)
{
    if (!hf__zk_attempt_begin(op))
        return;
    if (op->requested.once != NULL && op->claim->node == NULL && !op->claim->in_doubt)
        create_once(op);
    else if (op->requested.once != NULL && !op->claim->has_tested_rights)
        test_rights(op);
    else if (op->claim->held && op->claim->uncounted && op->requested.once->counted)
        hf__zk_once_count(op);
    else if (hf__zk_may_stay(op))
        hf__zk_stay(op, on_stay_checked);
    else
        continue_attempt(op);
}

static void grant(hf__zk_op *op)
{
    if (op->requested.once != NULL)
        hf__zk_once_grant(op);
    else
        hf__zk_grant(op);
}

/* A child that is named like a Kazoo permit may be a folder. Only permits are ephemeral. */
static void check_kazoo_semaphore(hf__zk_op *op, const hf__zk_call *children)
{
    char  *paths[PERMIT_CHECKS_MAX];
    size_t count = 0;

    for (size_t i = 0; i < children->count && count < PERMIT_CHECKS_MAX; i++)
        if (hf__zk_is_kazoo_permit(children->names[i]))
            paths[count++] = hf__zk_join(op->claim->dir, children->names[i]);
    if (hf__zk_batch(op, count, on_semaphore_checked)) {
        for (size_t i = 0; i < count; i++)
            if (paths[i] != NULL)
                hf__zk_exists(op, paths[i]);
        hf__zk_batch_sent(op);
    }
    for (size_t i = 0; i < count; i++)
        free(paths[i]);
}

/* Curator keeps a semaphore in two folders below the name. If they have no contenders, the semaphore is idle. The
 * queue is listed first: a contender that has left it by then already has its permits when those are listed. */
static void check_curator_semaphore(hf__zk_op *op)
{
    char *permits = hf__zk_join(op->claim->dir, "leases"), *queue = hf__zk_join(op->claim->dir, "locks");

    if (permits == NULL || queue == NULL) {
        hf__zk_op_fail(op, HF_EEXHAUSTED, "out of memory for a path");
    } else if (hf__zk_batch(op, 2, on_semaphore_checked)) {
        hf__zk_children(op, queue, NULL);
        hf__zk_children(op, permits, NULL);
        hf__zk_batch_sent(op);
    }
    free(permits);
    free(queue);
}

static void on_semaphore_checked(hf__zk_op *op)
{
    int              rc = hf__zk_batch_rc(op);
    hf__zk_contender contender;
    bool             used = false;

    if (rc != ZOK) {
        hf__zk_op_fail_rc(op, rc);
        return;
    }
    for (size_t i = 0; i < op->count; i++) {
        used = used || op->calls[i].stat.owner != 0;
        for (size_t n = 0; n < op->calls[i].count; n++)
            used = used || hf__zk_contender_parse(&op->zk->config.rules, op->calls[i].names[n], &contender);
    }
    if (used)
        hf__zk_withdraw_conflict(op, HF_KIND_SEMAPHORE, 0);
    else
        grant(op);
}

/* A waiter's second round trip: watches the predecessor and reads the holder's data. */
static void wait_behind(hf__zk_op *op, const hf__zk_decision *decision)
{
    hf__zk *zk = op->zk;
    char   *blocker = hf__zk_join(op->claim->queue_dir, decision->blocker->name);
    char   *head = decision->head != decision->blocker ? hf__zk_join(op->claim->queue_dir, decision->head->name) : NULL;
    hf__zk_watch *watch = blocker != NULL ? hf__zk_watch_get(zk, blocker) : NULL;
    bool          already_watched = watch != NULL && op->claim->watch == watch;

    op->place = decision->place;
    if (watch == NULL || (decision->head != decision->blocker && head == NULL)) {
        hf__zk_op_fail(op, HF_EEXHAUSTED, "out of memory for a watch");
    } else if (hf__zk_batch(op, 2, on_blocker_read)) {
        hf__zk_get(op, blocker, already_watched ? NULL : watch);
        if (head != NULL)
            hf__zk_get(op, head, NULL);
        hf__zk_batch_sent(op);
    }
    free(blocker);
    free(head);
}

static void on_blocker_read(hf__zk_op *op)
{
    int                rc = hf__zk_batch_rc(op);
    const hf__zk_call *holder;

    if (rc != ZOK) {
        hf__zk_op_fail_rc(op, rc);
        return;
    }
    if (op->calls[0].rc == ZNONODE) { /* the predecessor is gone since the list: list again */
        continue_attempt(op);
        return;
    }
    holder = op->count > 1 && op->calls[1].rc == ZOK ? &op->calls[1] : &op->calls[0];
    hf__zk_node_data_read(holder->data, holder->data_len, &op->blocker);
    if (holder->rc == ZOK && op->blocker.holder.since_ms == 0)
        op->blocker.holder.since_ms = holder->stat.ctime;
    hf__zk_refuse(op, op->place);
}

static void grant_unless_semaphore(hf__zk_op *op, const hf__zk_call *children)
{
    bool kazoo = op->zk->config.rules.layout == HF__ZK_KAZOO, maybe_permits = false;

    for (size_t i = 0; kazoo && i < children->count; i++)
        maybe_permits = maybe_permits || hf__zk_is_kazoo_permit(children->names[i]);
    if (!op->claim->held && maybe_permits)
        check_kazoo_semaphore(op, children);
    else if (!op->claim->held && !kazoo &&
             (hf__zk_has_child(children, "leases") || hf__zk_has_child(children, "locks")))
        check_curator_semaphore(op);
    else
        grant(op);
}

static void apply_decision(hf__zk_op *op, const hf__zk_call *children, const hf__zk_decision *decision)
{
    char *head;

    switch (decision->answer) {
    case HF__ZK_HOLDS:
        grant_unless_semaphore(op, children);
        return;
    case HF__ZK_CONFLICT:
        hf__zk_withdraw_conflict(op, decision->blocker->role == HF__ZK_MUTEX ? HF_KIND_MUTEX : HF_KIND_RW, 0);
        return;
    case HF__ZK_EXHAUSTED:
        hf__zk_withdraw_exhausted(op);
        return;
    default:
        break;
    }
    if (op->request->attempt.queue) {
        wait_behind(op, decision);
        return;
    }
    head = hf__zk_join(op->claim->queue_dir, decision->head->name);
    op->answer = HF_REFUSED;
    hf__zk_withdraw(op, head);
    free(head);
}

static void evaluate_queue(hf__zk_op *op, hf__zk_call *children)
{
    hf__zk_decision decision;
    hf__zk_queue    queue;

    if (!hf__zk_queue_make(&queue, &op->zk->config.rules, children->names, children->count)) {
        hf__zk_op_fail(op, HF_EEXHAUSTED, "out of memory for a list of nodes");
        return;
    }
    decision = hf__zk_decide(&queue, hf__zk_basename(op->claim->node));
    if (decision.answer == HF__ZK_MISSING) { /* removed by an operator, or with its folder */
        if (!hf__zk_fail_if_broken(op))
            create(op);
    } else {
        apply_decision(op, children, &decision);
    }
    hf__zk_queue_finish(&queue);
}

/* The reply to a create was lost. After a barrier in the same session, the node is in the list or was never created. */
static void recover_node(hf__zk_op *op, const hf__zk_call *children)
{
    char *path = NULL;

    for (size_t i = 0; i < children->count && path == NULL; i++)
        if (hf__zk_claim_has_prefix(op->claim, children->names[i]))
            path = hf__zk_join(op->claim->queue_dir, children->names[i]);
    if (path == NULL) {
        hf__zk_claim_reset(op->claim);
        op->claim->in_doubt = false;
        create(op);
        return;
    }
    if (hf__zk_batch(op, 1, on_owner_checked)) {
        hf__zk_exists(op, path)->path = path;
        hf__zk_batch_sent(op);
    } else {
        free(path);
    }
}

/* A node of this claim that another session owns is about to vanish, so it is not recovered. */
static void on_owner_checked(hf__zk_op *op)
{
    const hf__zk_call *call = &op->calls[0];
    int                rc = hf__zk_batch_rc(op);

    if (rc != ZOK) {
        hf__zk_op_fail_rc(op, rc);
        return;
    }
    hf__zk_claim_reset(op->claim);
    op->claim->in_doubt = false;
    if (call->rc == ZOK && call->stat.owner == op->session) {
        hf__zk_claim_set_node(op->claim, call->path);
        op->claim->fence = call->stat.czxid;
    }
    continue_attempt(op);
}

static void on_listed(hf__zk_op *op)
{
    bool               once = op->requested.once != NULL;
    hf__zk_call       *children = &op->calls[op->count - (once ? LIST_CALLS : 1)];
    const hf__zk_call *created = find_create(op);
    int                rc = hf__zk_batch_rc(op);

    hf__zk_folders_note(op);
    if (rc != ZOK || op->claim->session != op->zk->session) {
        hf__zk_op_fail_rc(op, rc != ZOK ? rc : ZSESSIONEXPIRED);
    } else if (created != NULL && created->rc == ZNONODE && hf__zk_batch_forbidden_rc(op) != ZOK) {
        hf__zk_op_fail_rc(op, hf__zk_batch_forbidden_rc(op));
    } else if (once && !op->claim->in_doubt && hf__zk_once_end_if_marked(op)) {
        return;
    } else if (created != NULL && created->rc == ZNONODE) {
        create_with_parents(op);
    } else if (once && created != NULL && !op->claim->in_doubt && hf__zk_once_may_recreate(op, created)) {
        recreate_once(op, hf__zk_once_bucket_version(created));
    } else if (children->rc == ZNONODE) {
        op->claim->in_doubt = false;
        if (!hf__zk_fail_if_broken(op))
            create(op);
    } else if (op->claim->in_doubt) {
        recover_node(op, children);
    } else if (op->claim->node == NULL) {
        continue_attempt(op);
    } else {
        evaluate_queue(op, children);
    }
}

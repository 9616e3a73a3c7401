/* SPDX-License-Identifier: MIT */
/*
 * The attempt for mutexes, readers and writers.
 *
 * The first attempt creates the claim's node and lists the folder in one round trip. The server handles both in
 * order, so the list has the node and all its predecessors. A later attempt lists after a sync and finds the node by
 * its path. If the reply to the create was lost, it finds the node by the claim id in its name, and accepts it only
 * if the current session owns it.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/name.h"
#include "stores/zookeeper/path.h"
#include "stores/zookeeper/store.h"

#define ROUNDS_MAX 8         /* per attempt; a vanished folder or predecessor costs a round */
#define RENEWALS 3           /* of a queued claim, per lease */
#define AGAIN_MIN_MS 50      /* even if the holder's node states a shorter lease */
#define PERMIT_CHECKS_MAX 64 /* children that are checked for being permits */

static hf__zk_step on_listed, on_owner_checked, on_blocker_read, on_withdrawn, on_semaphore_checked, continue_attempt;

static hf__zk_claim *current_claim(hf__zk_op *op)
{
    hf__zk_claim *claim = hf__zk_claim_find(op->zk, &op->request->claim->id);

    if (op->claim != NULL)
        hf__zk_claim_unref(op->claim);
    op->claim = NULL;
    if (claim == NULL)
        claim = hf__zk_claim_make(op->zk, op->request->claim);
    if (claim != NULL)
        op->claim = hf__zk_claim_ref(claim);
    return claim;
}

bool hf__zk_attempt_begin(hf__zk_op *op)
{
    hf__zk_claim *claim;

    if (op->request == NULL) { /* timed out while it was parked */
        hf__zk_op_done(op);
        return false;
    }
    claim = current_claim(op);
    if (op->node_data == NULL)
        op->node_data = malloc(HF__ZK_NODE_DATA_MAX);
    if (claim == NULL || op->node_data == NULL) {
        hf__zk_op_fail(op, HF_EEXHAUSTED, "out of memory for a claim");
        return false;
    }
    if (claim->dead) { /* its lease has expired and its node is being removed */
        hf__zk_op_park(op, &claim->after_cleanup);
        return false;
    }
    op->requested = *op->request->claim;
    if (claim->kept) { /* a released id is not granted again */
        hf__zk_refuse(op, 0);
        return false;
    }
    op->node_data_len = hf__zk_node_data_write(op->zk->base.env, &op->requested, op->node_data);
    hf__zk_claim_enter_session(op->zk, claim);
    hf__zk_claim_extend(op->zk, claim, op->requested.lease_ms);
    claim->pending = false;
    return true;
}

bool hf__zk_next_round(hf__zk_op *op)
{
    if (++op->tries < ROUNDS_MAX)
        return true;
    hf__zk_op_fail(op, HF_EUNREACHABLE, "the nodes of this name changed too often to tell who is next");
    return false;
}

static int role_of(const hf_claim *claim)
{
    if (claim->kind == HF_KIND_MUTEX)
        return HF__ZK_MUTEX;
    return claim->mode == HF_MODE_SHARED ? HF__ZK_READER : HF__ZK_WRITER;
}

/* The folder is missing: creates it and its ancestors, and tries again. */
static void create_with_parents(hf__zk_op *op)
{
    const char *dir = op->claim->queue_dir;

    if (!hf__zk_next_round(op) || !hf__zk_batch(op, hf__zk_depth(dir) + 2, on_listed))
        return;
    hf__zk_create_parents(op, dir);
    hf__zk_create_claim(op, dir, role_of(&op->requested));
    hf__zk_children(op, dir, NULL);
    hf__zk_batch_sent(op);
}

static void create(hf__zk_op *op)
{
    if (!hf__zk_next_round(op) || !hf__zk_batch(op, 2, on_listed))
        return;
    hf__zk_create_claim(op, op->claim->queue_dir, role_of(&op->requested));
    hf__zk_children(op, op->claim->queue_dir, NULL);
    hf__zk_batch_sent(op);
}

static void list_again(hf__zk_op *op)
{
    if (!hf__zk_next_round(op) || !hf__zk_batch(op, 2, on_listed))
        return;
    hf__zk_sync(op, op->claim->queue_dir);
    hf__zk_children(op, op->claim->queue_dir, NULL);
    hf__zk_batch_sent(op);
}

static void continue_attempt(hf__zk_op *op)
{
    if (op->claim->node == NULL && !op->claim->in_doubt)
        create(op);
    else
        list_again(op);
}

void hf__zk_mutex_start(hf__zk_op *op)
{
    if (hf__zk_attempt_begin(op))
        continue_attempt(op);
}

/* ---- outcomes ---- */

void hf__zk_grant(hf__zk_op *op)
{
    hf__zk_claim *claim = op->claim;
    hf_verdict   *verdict = &op->request->verdict;
    int64_t       validity_ms = hf__zk_session_validity_ms(op->zk, op->leader_sent_us);

    if (!claim->held) {
        hf__zk_watch_leave(claim);
        claim->held = true;
        hf__zk_revocation_watch(op->zk, claim);
    }
    hf__zk_claim_extend(op->zk, claim, op->requested.lease_ms);
    verdict->answer = HF_GRANTED;
    verdict->fence = claim->fence;
    verdict->lease_ms = hf__zk_claim_left_ms(claim);
    claim->lease_capped = verdict->lease_ms > validity_ms;
    if (claim->lease_capped)
        verdict->lease_ms = validity_ms;
    hf__zk_claim_extend_validity(op->zk, claim, verdict->lease_ms);
    op->request->status = HF_OK;
    hf__zk_op_done(op);
}

static void fill_refusal(hf__zk_op *op, int64_t place)
{
    hf_verdict *verdict = &op->request->verdict;

    verdict->answer = HF_REFUSED;
    verdict->place = place;
    verdict->holder = op->blocker.holder;
    verdict->again_ms = op->blocker.holder.left_ms > 0 ? op->blocker.holder.left_ms + 1 : op->zk->session_ms;
    if (verdict->again_ms < AGAIN_MIN_MS)
        verdict->again_ms = AGAIN_MIN_MS;
    op->request->status = HF_OK;
}

void hf__zk_refuse(hf__zk_op *op, int64_t place)
{
    int64_t renew_ms = op->requested.lease_ms / RENEWALS;

    op->claim->queued_generation = op->zk->generation;
    hf__zk_claim_extend(op->zk, op->claim, op->requested.lease_ms);
    fill_refusal(op, place);
    op->request->verdict.lease_ms = hf__zk_claim_left_ms(op->claim);
    if (renew_ms < op->request->verdict.again_ms)
        op->request->verdict.again_ms = renew_ms;
    hf__zk_op_done(op);
}

void hf__zk_withdraw(hf__zk_op *op, const char *holder_path)
{
    hf__zk_claim *claim = op->claim;
    char         *node = claim->node;

    claim->node = NULL; /* restored once the calls are queued */
    if (!hf__zk_batch(op, claim->permit_count + 2, on_withdrawn))
        return;
    if (holder_path != NULL)
        hf__zk_get(op, holder_path, NULL);
    if (node != NULL)
        hf__zk_delete(op, node);
    for (size_t i = 0; i < claim->permit_count; i++)
        hf__zk_delete(op, claim->permits[i]);
    claim->node = node;
    hf__zk_batch_sent(op);
}

static void on_withdrawn(hf__zk_op *op)
{
    int rc = hf__zk_batch_rc(op);

    if (hf__zk_is_lost(rc)) {
        hf__zk_op_fail_rc(op, rc);
        return;
    }
    for (size_t i = 0; i < op->count; i++)
        if (op->calls[i].data != NULL)
            hf__zk_node_data_read(op->calls[i].data, op->calls[i].data_len, &op->blocker);
    if (rc != ZOK) /* the server may have refused the delete */
        hf__zk_cleanup(op->zk, op->claim);
    else
        hf__zk_claim_drop(op->zk, op->claim);
    if (op->status != HF_OK) {
        op->request->status = op->status;
        op->request->err = op->err;
    } else {
        fill_refusal(op, 0);
        op->request->verdict.answer = op->answer;
        op->request->err = op->err;
    }
    hf__zk_op_done(op);
}

static const char *kind_text(int kind)
{
    return kind == HF_KIND_MUTEX ? "mutex" : kind == HF_KIND_RW ? "reader/writer lock" : "semaphore";
}

void hf__zk_withdraw_conflict(hf__zk_op *op, int kind, int64_t limit)
{
    const char *dir = op->claim->dir;
    char        printable[250];

    hf__name_show(dir, strlen(dir), printable, sizeof printable);
    op->answer = HF_CONFLICTED;
    if (kind == HF_KIND_SEMAPHORE && limit > 0 && op->zk->config.rules.layout == HF__ZK_KAZOO)
        hf__fail(&op->err, HF_ECONFLICT,
                 "the node \"%s\" is a semaphore of limit %" PRId64 ", not of %" PRId64
                 "; in Kazoo's layout it stays one until the node is removed",
                 printable, limit, op->requested.limit);
    else if (kind == HF_KIND_SEMAPHORE && limit > 0)
        hf__fail(&op->err, HF_ECONFLICT,
                 "the node \"%s\" is in use as a semaphore of limit %" PRId64 ", not of %" PRId64, printable, limit,
                 op->requested.limit);
    else
        hf__fail(&op->err, HF_ECONFLICT, "the node \"%s\" is in use as a %s", printable, kind_text(kind));
    hf__zk_withdraw(op, NULL);
}

void hf__zk_withdraw_exhausted(hf__zk_op *op)
{
    const char *dir = op->claim->queue_dir;
    char        printable[200];

    hf__name_show(dir, strlen(dir), printable, sizeof printable);
    op->status = hf__fail(&op->err, HF_EEXHAUSTED,
                          "the sequence numbers of the node \"%s\" are nearly used up; remove the node while "
                          "nobody uses the lock, and they begin anew",
                          printable);
    hf__zk_withdraw(op, NULL);
}

static bool has_child(const hf__zk_call *children, const char *name)
{
    for (size_t i = 0; i < children->count; i++)
        if (strcmp(children->names[i], name) == 0)
            return true;
    return false;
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
        used = used || op->calls[i].stat.ephemeralOwner != 0;
        for (size_t n = 0; n < op->calls[i].count; n++)
            used = used || hf__zk_contender_parse(&op->zk->config.rules, op->calls[i].names[n], &contender);
    }
    if (used)
        hf__zk_withdraw_conflict(op, HF_KIND_SEMAPHORE, 0);
    else
        hf__zk_grant(op);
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
    else if (!op->claim->held && !kazoo && (has_child(children, "leases") || has_child(children, "locks")))
        check_curator_semaphore(op);
    else
        hf__zk_grant(op);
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
    if (op->request->queue) {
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

/* The reply to a create was lost. After a sync in the same session, the node is in the list or was never created. */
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
    if (call->rc == ZOK && call->stat.ephemeralOwner == op->session) {
        hf__zk_claim_set_node(op->claim, call->path);
        op->claim->fence = call->stat.czxid;
    }
    continue_attempt(op);
}

static void on_listed(hf__zk_op *op)
{
    hf__zk_call       *children = &op->calls[op->count - 1];
    const hf__zk_call *created = op->count > 1 && op->calls[op->count - 2].creates ? &op->calls[op->count - 2] : NULL;
    int                rc = hf__zk_batch_rc(op);

    if (rc != ZOK || op->claim->session != op->zk->session) {
        hf__zk_op_fail_rc(op, rc != ZOK ? rc : ZSESSIONEXPIRED);
    } else if (created != NULL && created->rc == ZNONODE && hf__zk_batch_forbidden_rc(op) != ZOK) {
        hf__zk_op_fail_rc(op, hf__zk_batch_forbidden_rc(op));
    } else if (created != NULL && created->rc == ZNONODE) {
        create_with_parents(op);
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

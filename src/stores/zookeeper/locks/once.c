/* SPDX-License-Identifier: MIT */
/* See once.h. */
#include "stores/zookeeper/locks/once.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/name.h"
#include "stores/zookeeper/locks/attempt.h"
#include "stores/zookeeper/marks/sweep.h"
#include "stores/zookeeper/protocol/path.h"
#include "stores/zookeeper/session/call.h"
#include "stores/zookeeper/session/claim.h"
#include "stores/zookeeper/session/operation.h"

#define FIRST_NUMBER "0000000000"

/* The path of the claim's node with this sequence number. The caller frees it. NULL: out of memory. */
static char *node_path(const hf__zk_op *op, const char *number)
{
    char child[HF__ZK_PREFIX_SIZE + 32];

    snprintf(child, sizeof child, "%s%s%s", op->claim->prefix, hf__zk_marker(op->zk->config.rules.layout, HF__ZK_MUTEX),
             number);
    return hf__zk_join(op->claim->queue_dir, child);
}

/* A multi cannot check that a node is absent, but it can create and delete it. Without a stem, no node is created.
 *
 * Far from the servers the claim's node is created whatever the mark, and those two changes only test permissions. A
 * done name then takes a second round trip, but no name takes a third. */
static void create_node(hf__zk_op *op, const char *stem)
{
    hf__zk_change changes[] = {
        {.type = HF__ZK_CREATE_OP, .path = op->claim->mark_path},
        {.type = HF__ZK_DELETE_OP, .path = op->claim->mark_path},
        {.type = HF__ZK_CHECK_OP, .path = op->claim->bucket_path, .version = -1},
        {.type = HF__ZK_SET_OP, .path = op->zk->config.buckets_dir},
        {.type = HF__ZK_CREATE_OP, .path = stem, .data = op->node_data, .len = op->node_data_len, .is_claim = true},
    };
    size_t apart = hf__zk_is_far(op->zk) ? 2 : 0;

    if (apart > 0)
        hf__zk_multi(op, changes, apart);
    hf__zk_exists(op, op->zk->config.buckets_dir); /* for hf__zk_sweep_is_due() */
    hf__zk_multi(op, changes + apart, (stem != NULL ? 5 : 4) - apart);
}

/* The servers may keep a container for ever if it has never had a child. */
static void use_folder(hf__zk_op *op, const char *child)
{
    hf__zk_change changes[] = {{.type = HF__ZK_CREATE_OP, .path = child}, {.type = HF__ZK_DELETE_OP, .path = child}};

    hf__zk_multi(op, changes, 2);
}

/* A completion writes to the bucket and to an old mark. This multi tests both permissions, and never takes effect. */
static void test_permissions(hf__zk_op *op, const char *missing_node)
{
    hf__zk_change changes[] = {
        {.type = HF__ZK_SET_OP, .path = op->claim->bucket_path},
        {.type = HF__ZK_SET_OP, .path = op->claim->mark_path},
        {.type = HF__ZK_CHECK_OP, .path = missing_node, .version = -1},
    };

    hf__zk_multi(op, changes, 3);
}

/* A node with the number 0 holds the lock. On a new folder, the try is thus counted before the list has arrived. */
void hf__zk_once_create(hf__zk_op *op)
{
    char *stem = node_path(op, ""), *first = node_path(op, FIRST_NUMBER);

    if (stem != NULL && first != NULL) {
        op->claim->has_mark = false;
        op->claim->has_tested_rights = true;
        hf__zk_mark_create_folders(op);
        create_node(op, stem);
        if (op->requested.once->counted) {
            hf__zk_exists(op, op->claim->bucket_path); /* for hf__zk_once_bucket_version() */
            hf__zk_mark_write_try(op, first, -1, 1);
        }
        use_folder(op, stem);
        test_permissions(op, stem);
    } else {
        hf__zk_call_out_of_memory(op);
    }
    free(stem);
    free(first);
}

void hf__zk_once_test_rights(hf__zk_op *op)
{
    char *stem = node_path(op, "");

    if (stem == NULL) {
        hf__zk_call_out_of_memory(op);
        return;
    }
    hf__zk_mark_create_folders(op);
    create_node(op, NULL);
    test_permissions(op, stem);
    free(stem);
}

void hf__zk_once_created(hf__zk_op *op, const hf__zk_call *created)
{
    const hf__zk_call *before = created - 1;

    hf__zk_mark_note_folders(op, created->rc);
    if (created->rc == ZOK)
        op->request->attempt.clock_ms = created->stat.mtime;
    if (created->rc == ZOK && hf__zk_sweep_is_due(&before->stat, &created->stat))
        hf__zk_sweep_start(op->zk);
}

static bool has_created_folder(const hf__zk_op *op)
{
    for (size_t i = 0; i < op->count; i++)
        if (op->calls[i].path != NULL && strcmp(op->calls[i].path, op->claim->queue_dir) == 0)
            return true;
    return false;
}

/* The live mark that hf__zk_once_end_if_marked() has read, or NULL. */
static const hf__stored_mark *last_try(const hf__zk_op *op)
{
    return op->last_try.info.tries > 0 ? &op->last_try : NULL;
}

bool hf__zk_once_may_recreate(const hf__zk_op *op, const hf__zk_call *created)
{
    return created->rc == ZNODEEXISTS && hf__mark_must_count(last_try(op), &op->requested) && has_created_folder(op);
}

int hf__zk_once_bucket_version(const hf__zk_call *created)
{
    return created[1].stat.version;
}

/* A new folder starts at the number 0 again. The delete fails if another contender has come, and the write also fails
 * if the mark may have changed. hf__zk_once_grant() then counts the try. */
void hf__zk_once_recreate(hf__zk_op *op, int bucket_version)
{
    const char *dir = op->claim->queue_dir;
    char       *first = node_path(op, FIRST_NUMBER);

    if (first == NULL) {
        hf__zk_call_out_of_memory(op);
        return;
    }
    hf__zk_delete(op, dir)->optional = true;
    hf__zk_create_folder(op, dir, "");
    hf__zk_create_claim(op, dir, HF__ZK_MUTEX);
    hf__zk_mark_write_try(op, first, bucket_version, hf__mark_tries_with(last_try(op), &op->requested));
    op->calls[op->count - 1].optional = true;
    free(first);
}

static void withdraw_marked(hf__zk_op *op, const hf__stored_mark *mark)
{
    hf__answer_marked(op->request, mark);
    op->answer = HF_MARKED;
    hf__zk_withdraw(op, NULL);
}

static void withdraw_invalid(hf__zk_op *op)
{
    const char *path = op->claim->mark_path;
    char        printable[250];

    op->status =
        hf__fail(&op->err, HF_EREFUSED, "the node \"%s\" is not a valid mark; remove it with 'holdfast forget'",
                 hf__name_show(path, strlen(path), printable, sizeof printable));
    hf__zk_withdraw(op, NULL);
}

bool hf__zk_once_end_if_marked(hf__zk_op *op)
{
    hf__stored_mark mark;
    int             state = hf__zk_mark_from_batch(op, &mark);
    bool            live = state == HF__ZK_MARK_LIVE;

    if (op->calls[op->count - 2].rc == ZOK)
        op->request->attempt.clock_ms = op->calls[op->count - 2].stat.mtime;
    if (state == HF__ZK_MARK_INVALID) {
        withdraw_invalid(op);
        return true;
    }
    if (live && hf__mark_refuses(&mark, &op->requested, false)) {
        withdraw_marked(op, &mark);
        return true;
    }
    op->last_try = live ? mark : (hf__stored_mark){0};
    op->last_try.result = ""; /* the next batch frees the reply */
    op->last_try.info.result_len = 0;
    return false;
}

static void on_counted(hf__zk_op *op)
{
    int rc = hf__zk_batch_rc(op), written = op->calls[op->count - 1].rc;

    hf__zk_mark_note_folders(op, written);
    if (rc != ZOK) {
        hf__zk_op_fail_rc(op, rc);
    } else if (written != ZOK) { /* a break or a sweep has removed the node or the mark */
        hf__zk_op_run(op);
    } else {
        op->claim->has_mark = true;
        hf__zk_grant(op);
    }
}

void hf__zk_once_count(hf__zk_op *op)
{
    op->claim->uncounted = false;
    if (!hf__zk_batch(op, HF__ZK_MARK_FOLDER_CALLS + 1, on_counted))
        return;
    hf__zk_mark_create_folders(op);
    hf__zk_mark_write_try(op, op->claim->node, -1, op->claim->tries);
    hf__zk_batch_sent(op);
}

void hf__zk_once_grant(hf__zk_op *op)
{
    const hf__stored_mark *mark = last_try(op);

    op->claim->tries = hf__mark_tries_with(mark, &op->requested);
    if (hf__mark_refuses(mark, &op->requested, true)) {
        withdraw_marked(op, mark);
    } else if (hf__mark_must_count(mark, &op->requested)) {
        hf__zk_once_count(op);
    } else {
        op->claim->uncounted = !hf__mark_written_by(mark, &op->requested);
        hf__zk_grant(op);
    }
}

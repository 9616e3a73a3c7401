/* SPDX-License-Identifier: MIT */
/* See call.h. */
#include "stores/zookeeper/session/call.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <utlist.h>

#include "base/time/clock.h"
#include "stores/zookeeper/protocol/path.h"
#include "stores/zookeeper/protocol/queue.h"
#include "stores/zookeeper/session/claim.h"
#include "stores/zookeeper/session/expiry.h"
#include "stores/zookeeper/session/operation.h"
#include "stores/zookeeper/session/session_validity.h"
#include "stores/zookeeper/session/watch.h"

/* ---- replies ---- */

/* True if the server certainly did not execute the call, and never will. */
static bool was_rejected(int rc)
{
    return rc < ZAPIERROR && !hf__zk_is_lost(rc);
}

static bool is_reply(int rc)
{
    return rc == ZOK || was_rejected(rc);
}

static bool is_write(int type)
{
    return type != HF__ZK_EXISTS_OP && type != HF__ZK_GET_OP && type != HF__ZK_CHILDREN_OP && type != HF__ZK_SYNC_OP;
}

/* The leader reaches these verdicts on a write, and a majority logs them. A server may give others on its own. */
bool hf__zk_is_committed(const hf__zk_call *call)
{
    return is_write(call->type) &&
           (call->rc == ZOK || call->rc == ZNONODE || call->rc == ZNODEEXISTS || call->rc == ZNOAUTH);
}

/* Records a created node in its claim, even if the request has timed out. */
static void record_created(hf__zk_call *call)
{
    hf__zk_op    *op = call->op;
    hf__zk_claim *claim = op->claim;
    bool          current = claim->session == op->session && op->session == op->zk->session;

    claim->creating--;
    if (current && call->rc == ZOK && call->stat.owner == op->session) {
        if (hf__zk_claim_is_permit(claim, call->path))
            hf__zk_claim_add_permit(claim, call->path);
        else
            hf__zk_claim_set_node(claim, call->path);
        if (claim->fence == 0 || claim->permit_count == 1)
            claim->fence = call->stat.czxid;
    } else if (current && !was_rejected(call->rc)) {
        claim->lost_create = true;
    }
    if (claim->creating == 0 && current) {
        claim->in_doubt = claim->lost_create;
        claim->lost_create = false;
    }
}

static void take_reply(hf__zk_call *call, const hf__zk_reply *reply)
{
    call->rc = reply->rc;
    call->first_rc = reply->first_rc;
    call->stat = reply->stat;
    call->names = reply->names;
    call->count = reply->count;
    call->data = reply->data;
    call->data_len = reply->data_len;
    if (reply->path != NULL)
        call->path = reply->path;
    /* A create in a multi returns no stat. But all changes share one transaction id, which the set returns. */
    if (call->type == HF__ZK_MULTI_OP && call->creates) {
        call->stat.czxid = call->stat.mzxid;
        call->stat.owner = call->path != NULL ? call->op->session : 0;
    }
}

void hf__zk_call_complete(hf__zk_call *call, const hf__zk_reply *reply)
{
    hf__zk_op *op = call->op;

    take_reply(call, reply);
    if (is_reply(call->rc) && op->session == op->zk->session) {
        op->zk->failovers = op->zk->dials = 0;
        if (hf__now_us() < hf__after_ms(op->sent_us, op->zk->base.env->server_timeout_ms))
            op->zk->timeouts = 0;
        hf__zk_record_heartbeat(op->zk, op->sent_us);
        hf__zk_op_note_reply(op);
        if (hf__zk_is_committed(call))
            op->committed_us = op->sent_us;
    }
    if (call->creates)
        record_created(call);
    if (call->watch != NULL) {
        bool armed = call->rc == ZOK;
        if (armed && op->claim != NULL && (op->request != NULL || op->internal) && op->session == op->zk->session)
            hf__zk_watch_join(call->watch, op->claim);
        hf__zk_watch_call_done(call->watch, armed);
        call->watch = NULL;
    }
    if (call->rc == ZSESSIONEXPIRED)
        hf__zk_session_expire_if_current(op->zk, op->session);
    if (--op->pending == 0 && !op->sending)
        hf__zk_op_continue(op);
}

/* ---- requests ---- */

static hf__zk_call *add(hf__zk_op *op)
{
    hf__zk_call *call = &op->calls[op->count++];

    *call = (hf__zk_call){.op = op, .rc = HF__ZK_PENDING};
    op->pending++;
    return call;
}

/* A call that cannot be sent completes at once. */
static hf__zk_call *fail(hf__zk_call *call, int rc)
{
    hf__zk_call_complete(call, &(hf__zk_reply){.rc = rc, .first_rc = rc});
    return call;
}

/* A path is NULL if there was no memory for it. */
static bool has_paths(const hf__zk_request *request)
{
    for (size_t i = 0; i < request->part_count; i++)
        if (request->parts[i].path == NULL)
            return false;
    return request->part_count > 0 || request->path != NULL;
}

static hf__zk_call *queue(hf__zk_call *call, const hf__zk_request *request)
{
    hf__zk *zk = call->op->zk;

    call->type = request->type;
    if (!zk->connected)
        return fail(call, ZCLOSING);
    call->xid = hf__zk_next_xid(zk);
    if (!has_paths(request) || !hf__zk_encode_request(&zk->connection->out, call->xid, request))
        return fail(call, ZSYSTEMERROR);
    if (zk->sent_calls == NULL)
        zk->pending_since_us = call->op->sent_us;
    DL_APPEND(zk->sent_calls, call);
    return call;
}

static hf__zk_call *create(hf__zk_call *call, const char *path, const char *data, size_t len,
                           enum hf__zk_node_mode mode)
{
    int type = mode == HF__ZK_CONTAINER_NODE ? HF__ZK_CREATE_CONTAINER_OP : HF__ZK_CREATE2_OP;

    return queue(call, &(hf__zk_request){.type = type,
                                         .path = path,
                                         .data = data,
                                         .len = len,
                                         .mode = mode,
                                         .creator_only = call->op->zk->config.digest != NULL});
}

hf__zk_call *hf__zk_create(hf__zk_op *op, const char *path, const char *data, size_t len, enum hf__zk_node_mode mode)
{
    return create(add(op), path, data, len, mode);
}

static void expect_claim_node(hf__zk_call *call)
{
    call->creates = true;
    call->op->claim->creating++;
    call->op->claim->in_doubt = true;
}

/* Creates a node of the operation's claim, with op->node_data. */
static hf__zk_call *create_claim_node(hf__zk_op *op, const char *dir, const char *child, int mode)
{
    hf__zk_call *call = add(op);
    char        *path = hf__zk_join(dir, child);

    expect_claim_node(call);
    create(call, path, op->node_data, op->node_data_len, mode);
    free(path);
    return call;
}

hf__zk_call *hf__zk_create_claim(hf__zk_op *op, const char *dir, int role)
{
    char child[HF__ZK_PREFIX_SIZE + 16];

    snprintf(child, sizeof child, "%s%s", op->claim->prefix, hf__zk_marker(op->zk->config.rules.layout, role));
    return create_claim_node(op, dir, child, HF__ZK_EPHEMERAL_SEQUENTIAL_NODE);
}

/* Kazoo's permits have no sequence number. */
hf__zk_call *hf__zk_create_permit(hf__zk_op *op, int64_t index)
{
    const hf__zk_claim *claim = op->claim;
    char                child[HF__ZK_PREFIX_SIZE + 24];

    if (op->zk->config.rules.layout != HF__ZK_KAZOO)
        return hf__zk_create_claim(op, claim->permit_dir, HF__ZK_PERMIT);
    snprintf(child, sizeof child, index == 0 ? "%s" : "%s-%" PRId64, claim->prefix, index);
    return create_claim_node(op, claim->permit_dir, child, HF__ZK_EPHEMERAL_NODE);
}

hf__zk_call *hf__zk_delete(hf__zk_op *op, const char *path)
{
    return queue(add(op), &(hf__zk_request){.type = HF__ZK_DELETE_OP, .path = path, .version = -1});
}

static hf__zk_call *read_node(hf__zk_op *op, int type, const char *path, hf__zk_watch *watch)
{
    hf__zk_call *call = add(op);

    call->watch = watch;
    if (watch != NULL)
        watch->setting++;
    return queue(call, &(hf__zk_request){.type = type, .path = path, .watch = watch != NULL});
}

hf__zk_call *hf__zk_exists(hf__zk_op *op, const char *path)
{
    return read_node(op, HF__ZK_EXISTS_OP, path, NULL);
}

hf__zk_call *hf__zk_get(hf__zk_op *op, const char *path, hf__zk_watch *watch)
{
    return read_node(op, HF__ZK_GET_OP, path, watch);
}

hf__zk_call *hf__zk_children(hf__zk_op *op, const char *path, hf__zk_watch *watch)
{
    return read_node(op, HF__ZK_CHILDREN_OP, path, watch);
}

hf__zk_call *hf__zk_set(hf__zk_op *op, const char *path, const char *data, size_t len, int version)
{
    return queue(add(op),
                 &(hf__zk_request){.type = HF__ZK_SET_OP, .path = path, .data = data, .len = len, .version = version});
}

hf__zk_call *hf__zk_sync(hf__zk_op *op, const char *path)
{
    return queue(add(op), &(hf__zk_request){.type = HF__ZK_SYNC_OP, .path = path});
}

static hf__zk_request part_of(const hf__zk *zk, const hf__zk_change *change)
{
    return (hf__zk_request){.type = change->type,
                            .path = change->path,
                            .data = change->data,
                            .len = change->len,
                            .version = change->type == HF__ZK_CHECK_OP ? change->version : -1,
                            .mode = change->is_claim ? HF__ZK_EPHEMERAL_SEQUENTIAL_NODE : HF__ZK_PERSISTENT_NODE,
                            .creator_only = zk->config.digest != NULL};
}

void hf__zk_multi(hf__zk_op *op, const hf__zk_change *changes, size_t count)
{
    hf__zk_call   *call = add(op);
    hf__zk_request parts[HF__ZK_CHANGES_MAX];

    for (size_t i = 0; i < count; i++) {
        parts[i] = part_of(op->zk, &changes[i]);
        if (changes[i].is_claim)
            expect_claim_node(call);
    }
    queue(call, &(hf__zk_request){.type = HF__ZK_MULTI_OP, .parts = parts, .part_count = count});
}

/* The servers commit a multi even if its check fails, for example because this user may not read the node. */
hf__zk_call *hf__zk_barrier(hf__zk_op *op)
{
    hf__zk_request check = {.type = HF__ZK_CHECK_OP, .path = "/", .version = -1};
    hf__zk_call   *call = add(op);

    call->optional = true;
    return queue(call, &(hf__zk_request){.type = HF__ZK_MULTI_OP, .parts = &check, .part_count = 1});
}

void hf__zk_call_out_of_memory(hf__zk_op *op)
{
    fail(add(op), ZSYSTEMERROR);
}

/* In Kazoo's layout folders are persistent, because a Kazoo lock object creates its folder only once. The names of
 * once claims are the exception: most are used one time, and their folders would pile up. */
void hf__zk_create_folder(hf__zk_op *op, const char *path, const char *data)
{
    bool         persistent = op->zk->config.rules.layout == HF__ZK_KAZOO && op->requested.once == NULL;
    int          mode = persistent ? HF__ZK_PERSISTENT_NODE : HF__ZK_CONTAINER_NODE;
    hf__zk_call *call = add(op);

    call->optional = true;
    create(call, path, data, strlen(data), mode);
}

void hf__zk_create_parents(hf__zk_op *op, const char *path)
{
    char *part = strdup(path);

    for (size_t i = 1; part != NULL; i++) {
        while (path[i] != '/' && path[i] != '\0')
            i++;
        part[i] = '\0';
        hf__zk_create_folder(op, part, "");
        if (path[i] == '\0')
            break;
        part[i] = '/';
    }
    free(part);
}

bool hf__zk_has_child(const hf__zk_call *children, const char *name)
{
    for (size_t i = 0; i < children->count; i++)
        if (strcmp(children->names[i], name) == 0)
            return true;
    return false;
}

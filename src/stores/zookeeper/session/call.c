/* SPDX-License-Identifier: MIT */
/* See call.h. */
#include "stores/zookeeper/session/call.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "stores/zookeeper/protocol/path.h"
#include "stores/zookeeper/protocol/queue.h"
#include "stores/zookeeper/session/claim.h"
#include "stores/zookeeper/session/expiry.h"
#include "stores/zookeeper/session/operation.h"
#include "stores/zookeeper/session/revocation.h"
#include "stores/zookeeper/session/session_validity.h"
#include "stores/zookeeper/session/watch.h"

#define BYTES_MAX (16U * 1024 * 1024) /* per reply; the C client has no limit of its own */
#define NUMBER_SIZE 12                /* a sequence number with its sign and NUL */

/* ---- replies and watch events ---- */

/* True if the server certainly did not execute the call, and never will. */
static bool was_rejected(int rc)
{
    return rc < ZAPIERROR && !hf__zk_is_lost(rc);
}

static bool is_reply(int rc)
{
    return rc == ZOK || was_rejected(rc);
}

/* Records a created node in its claim, even if the request has timed out. */
static void record_created(hf__zk_call *call)
{
    hf__zk_op    *op = call->op;
    hf__zk_claim *claim = op->claim;
    bool          current = claim->session == op->session && op->session == op->zk->session;

    claim->creating--;
    if (current && call->rc == ZOK && call->stat.ephemeralOwner == op->session) {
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

static void complete_call(hf__zk_call *call)
{
    hf__zk_op *op = call->op;

    op->zk->pending_calls--;
    if (is_reply(call->rc) && op->session == op->zk->session) {
        op->zk->failovers = 0;
        hf__zk_record_heartbeat(op->zk, op->sent_us);
        if (call->via_leader)
            op->leader_sent_us = op->sent_us;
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

static hf__zk *reply_begin(hf__zk_call *call, int rc, const struct Stat *stat)
{
    hf__zk *zk = call->op->zk;

    hf__zk_callback_enter(zk);
    call->rc = rc;
    if (rc == ZOK && stat != NULL)
        call->stat = *stat;
    return zk;
}

static void reply_end(hf__zk *zk, hf__zk_call *call)
{
    complete_call(call);
    hf__zk_callback_leave(zk);
}

static void on_void(int rc, const void *data)
{
    hf__zk_call *call = (hf__zk_call *)(uintptr_t)data;

    reply_end(reply_begin(call, rc, NULL), call);
}

static void on_stat(int rc, const struct Stat *stat, const void *data)
{
    hf__zk_call *call = (hf__zk_call *)(uintptr_t)data;

    reply_end(reply_begin(call, rc, stat), call);
}

static void on_string(int rc, const char *value, const void *data)
{
    hf__zk_call *call = (hf__zk_call *)(uintptr_t)data;

    (void)value;
    reply_end(reply_begin(call, rc, NULL), call);
}

static void on_created(int rc, const char *path, const struct Stat *stat, const void *data)
{
    hf__zk_call *call = (hf__zk_call *)(uintptr_t)data;
    hf__zk      *zk = reply_begin(call, rc, stat);

    if (rc == ZOK)
        call->path = path != NULL ? strdup(path) : NULL;
    if (rc == ZOK && call->path == NULL)
        call->rc = ZSYSTEMERROR;
    reply_end(zk, call);
}

/* A create in a multi returns no stat. But all changes share one transaction id, which the set returns. */
static void on_multi(int rc, const void *data)
{
    hf__zk_call *call = (hf__zk_call *)(uintptr_t)data;
    hf__zk      *zk = reply_begin(call, rc, NULL);

    if (call->creates) {
        call->stat.czxid = call->stat.mzxid;
        call->stat.ephemeralOwner = call->op->session;
    }
    reply_end(zk, call);
}

static void on_data(int rc, const char *value, int len, const struct Stat *stat, const void *data)
{
    hf__zk_call *call = (hf__zk_call *)(uintptr_t)data;
    hf__zk      *zk = reply_begin(call, rc, stat);

    if (rc == ZOK && value != NULL && len > 0 && (unsigned)len < BYTES_MAX) {
        call->data = malloc((size_t)len);
        call->data_len = call->data != NULL ? (size_t)len : 0;
        if (call->data != NULL)
            memcpy(call->data, value, (size_t)len);
        else
            call->rc = ZSYSTEMERROR;
    }
    reply_end(zk, call);
}

static bool copy_names(hf__zk_call *call, const struct String_vector *strings)
{
    call->names = calloc((size_t)strings->count + 1, sizeof *call->names);
    if (call->names == NULL)
        return false;
    for (; call->count < (size_t)strings->count; call->count++) {
        call->names[call->count] = strdup(strings->data[call->count]);
        if (call->names[call->count] == NULL)
            return false;
    }
    return true;
}

static void on_names(int rc, const struct String_vector *strings, const void *data)
{
    hf__zk_call *call = (hf__zk_call *)(uintptr_t)data;
    hf__zk      *zk = reply_begin(call, rc, NULL);

    if (rc == ZOK && strings != NULL && !copy_names(call, strings))
        call->rc = ZSYSTEMERROR;
    reply_end(zk, call);
}

/* Notifies the claims that wait on the watch. A holder checks its node for a revocation. */
static void notify_claims(hf__zk_watch *watch)
{
    hf__zk_claim *claim;

    while ((claim = watch->claims) != NULL) {
        hf__zk_watch_leave(claim);
        claim->pending = true;
        if (claim->held)
            hf__zk_revocation_watch(watch->zk, claim);
        else if (claim->watching)
            hf__zk_notify(watch->zk, &claim->id);
    }
}

/* Session events concern no node, and may arrive after the watch was freed. */
static void on_watch_event(zhandle_t *handle, int type, int state, const char *path, void *context)
{
    hf__zk_watch *watch = context;
    hf__zk       *zk;

    (void)handle;
    (void)state;
    (void)path;
    if (type == HF__ZK_SESSION_EVENT)
        return;
    zk = watch->zk;
    hf__zk_callback_enter(zk);
    watch->armed = false;
    notify_claims(watch);
    hf__zk_watch_drop_if_idle(watch);
    hf__zk_callback_leave(zk);
}

/* ---- requests ---- */

static hf__zk_call *add(hf__zk_op *op)
{
    hf__zk_call *call = &op->calls[op->count++];

    memset(call, 0, sizeof *call);
    call->op = op;
    call->rc = HF__ZK_PENDING;
    op->pending++;
    if (op->zk->pending_calls++ == 0)
        op->zk->pending_since_us = op->sent_us;
    return call;
}

/* Adds a call that goes through the leader. */
static hf__zk_call *add_via_leader(hf__zk_op *op)
{
    hf__zk_call *call = add(op);

    call->via_leader = true;
    return call;
}

/* No call can be made while the handle is being closed or opened. */
static bool is_open(const hf__zk_call *call)
{
    return call->op->zk->handle != NULL;
}

/* A call that could not be queued completes at once. */
static hf__zk_call *check_queued(hf__zk_call *call, int rc)
{
    if (rc == ZOK)
        return call;
    call->rc = rc;
    complete_call(call);
    return call;
}

/* ZOO_OPEN_ACL_UNSAFE and ZOO_CREATOR_ALL_ACL, which the C client exports only as variables. */
static char       world[] = "world", anyone[] = "anyone", auth[] = "auth", no_id[] = "";
static struct ACL world_acl[] = {{HF__ZK_ALL_RIGHTS, {world, anyone}}},
                  creator_acl[] = {{HF__ZK_ALL_RIGHTS, {auth, no_id}}};
static struct ACL_vector open_to_all = {1, world_acl}, creator_only = {1, creator_acl};

static struct ACL_vector *acl_of(const hf__zk *zk)
{
    return zk->config.digest != NULL ? &creator_only : &open_to_all;
}

hf__zk_call *hf__zk_create(hf__zk_op *op, const char *path, const char *data, size_t len, int mode)
{
    hf__zk_call *call = add_via_leader(op);

    return check_queued(call, !is_open(call) ? ZCLOSING
                                             : hf__zk_c.zoo_acreate2(op->zk->handle, path, data != NULL ? data : "",
                                                                     (int)len, acl_of(op->zk), mode, on_created, call));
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
    hf__zk_call *call = add_via_leader(op);
    char        *path = hf__zk_join(dir, child);
    int          rc = ZSYSTEMERROR;

    expect_claim_node(call);
    if (!is_open(call))
        rc = ZCLOSING;
    else if (path != NULL)
        rc = hf__zk_c.zoo_acreate2(op->zk->handle, path, op->node_data, (int)op->node_data_len, acl_of(op->zk), mode,
                                   on_created, call);
    free(path);
    return check_queued(call, rc);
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
    hf__zk_call *call = add_via_leader(op);

    return check_queued(call,
                        !is_open(call) ? ZCLOSING : hf__zk_c.zoo_adelete(op->zk->handle, path, -1, on_void, call));
}

hf__zk_call *hf__zk_exists(hf__zk_op *op, const char *path)
{
    hf__zk_call *call = add(op);

    return check_queued(call, !is_open(call) ? ZCLOSING : hf__zk_c.zoo_aexists(op->zk->handle, path, 0, on_stat, call));
}

static void set_watch(hf__zk_call *call, hf__zk_watch *watch)
{
    call->watch = watch;
    watch->setting++;
}

hf__zk_call *hf__zk_get(hf__zk_op *op, const char *path, hf__zk_watch *watch)
{
    hf__zk_call *call = add(op);

    if (watch == NULL)
        return check_queued(call,
                            !is_open(call) ? ZCLOSING : hf__zk_c.zoo_aget(op->zk->handle, path, 0, on_data, call));
    set_watch(call, watch);
    return check_queued(call, !is_open(call)
                                  ? ZCLOSING
                                  : hf__zk_c.zoo_awget(op->zk->handle, path, on_watch_event, watch, on_data, call));
}

hf__zk_call *hf__zk_set(hf__zk_op *op, const char *path, const char *data, size_t len, int version)
{
    hf__zk_call *call = add_via_leader(op);

    return check_queued(call, !is_open(call)
                                  ? ZCLOSING
                                  : hf__zk_c.zoo_aset(op->zk->handle, path, data, (int)len, version, on_stat, call));
}

hf__zk_call *hf__zk_children(hf__zk_op *op, const char *path, hf__zk_watch *watch)
{
    hf__zk_call *call = add(op);

    if (watch == NULL)
        return check_queued(call, !is_open(call) ? ZCLOSING
                                                 : hf__zk_c.zoo_aget_children(op->zk->handle, path, 0, on_names, call));
    set_watch(call, watch);
    return check_queued(call, !is_open(call) ? ZCLOSING
                                             : hf__zk_c.zoo_awget_children(op->zk->handle, path, on_watch_event, watch,
                                                                           on_names, call));
}

hf__zk_call *hf__zk_sync(hf__zk_op *op, const char *path)
{
    hf__zk_call *call = add_via_leader(op);

    return check_queued(call, !is_open(call) ? ZCLOSING : hf__zk_c.zoo_async(op->zk->handle, path, on_string, call));
}

static bool prepare_claim_node(hf__zk_call *call, const hf__zk_change *change, zoo_op_t *part)
{
    size_t size = strlen(change->path) + NUMBER_SIZE;

    expect_claim_node(call);
    call->path = calloc(1, size);
    hf__zk_c.zoo_create_op_init(part, change->path, change->data, (int)change->len, acl_of(call->op->zk),
                                HF__ZK_EPHEMERAL_SEQUENTIAL_NODE, call->path, (int)size);
    return call->path != NULL;
}

/* Returns false when out of memory. */
static bool prepare_change(hf__zk_call *call, const hf__zk_change *change, zoo_op_t *part)
{
    const char *data = change->data != NULL ? change->data : "";

    if (change->is_claim)
        return prepare_claim_node(call, change, part);
    if (change->type == ZOO_CREATE_OP)
        hf__zk_c.zoo_create_op_init(part, change->path, data, (int)change->len, acl_of(call->op->zk),
                                    HF__ZK_PERSISTENT_NODE, NULL, 0);
    else if (change->type == ZOO_SETDATA_OP)
        hf__zk_c.zoo_set_op_init(part, change->path, data, (int)change->len, -1, &call->stat);
    else if (change->type == ZOO_DELETE_OP)
        hf__zk_c.zoo_delete_op_init(part, change->path, -1);
    else
        hf__zk_c.zoo_check_op_init(part, change->path, change->version);
    return true;
}

/* On a handle whose session has ended, zoo_amulti() would free an uninitialized pointer. */
static int send_multi(hf__zk_call *call, const hf__zk_change *changes, size_t count)
{
    zoo_op_t parts[HF__ZK_CHANGES_MAX];

    if (!is_open(call) || hf__zk_c.is_unrecoverable(call->op->zk->handle) != ZOK)
        return ZCLOSING;
    call->results = calloc(count, sizeof *call->results);
    if (call->results == NULL)
        return ZSYSTEMERROR;
    for (size_t i = 0; i < count; i++)
        if (!prepare_change(call, &changes[i], &parts[i]))
            return ZSYSTEMERROR;
    return hf__zk_c.zoo_amulti(call->op->zk->handle, (int)count, parts, call->results, on_multi, call);
}

void hf__zk_multi(hf__zk_op *op, const hf__zk_change *changes, size_t count)
{
    hf__zk_call *call = add_via_leader(op);

    check_queued(call, send_multi(call, changes, count));
}

void hf__zk_call_out_of_memory(hf__zk_op *op)
{
    check_queued(add(op), ZSYSTEMERROR);
}

/* In Kazoo's layout folders are persistent, because a Kazoo lock object creates its folder only once. The names of
 * once claims are the exception: most are used one time, and their folders would pile up. */
void hf__zk_create_folder(hf__zk_op *op, const char *path, const char *data)
{
    bool         persistent = op->zk->config.rules.layout == HF__ZK_KAZOO && op->requested.once == NULL;
    int          mode = persistent ? HF__ZK_PERSISTENT_NODE : HF__ZK_CONTAINER_NODE;
    hf__zk_call *call = add_via_leader(op);

    call->optional = true;
    check_queued(call, !is_open(call) ? ZCLOSING
                                      : hf__zk_c.zoo_acreate2(op->zk->handle, path, data, (int)strlen(data),
                                                              acl_of(op->zk), mode, on_created, call));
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

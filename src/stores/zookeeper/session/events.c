/* SPDX-License-Identifier: MIT */
/* See events.h. */
#include "stores/zookeeper/session/events.h"

#include "base/clock.h"
#include "stores/zookeeper/session/cleanup.h"
#include "stores/zookeeper/session/expiry.h"
#include "stores/zookeeper/session/operation.h"
#include "stores/zookeeper/session/revocation.h"
#include "stores/zookeeper/session/watch.h"

/* After a reconnect the C client sends the paths of all its watches in one request. The server closes the connection
 * if a request exceeds its jute.maxbuffer (1 MiB by default). */
#define WATCH_BYTES_MAX 4096

/* Wakes the session thread, since the servers' addresses may have changed. A handle with many watches is replaced by
 * a new one for the same session. Each waiter repeats its attempt after the reconnect, which sets its watch again. */
static void on_disconnected(hf__zk *zk)
{
    if (zk->connected) {
        zk->disconnected_us = hf__now_us();
        zk->skip_backoff = true;
        zk->stale = hf__zk_watches_size(zk) > WATCH_BYTES_MAX;
    }
    zk->connected = false;
    zk->heartbeat_count = 0;
    hf__loop_wake(&zk->session_loop);
}

/* Starts the parked operations, the pending cleanups and the revocation watches. */
static void resume(hf__zk *zk)
{
    hf__zk_op *op;

    while ((op = zk->parked) != NULL) {
        hf__zk_op_unpark(op);
        op->start(op);
    }
    hf__zk_cleanup_all(zk);
    hf__zk_revocation_watch_all(zk);
}

/* The C client takes any peer that sends enough bytes for a server. Only a reply to a request proves it. */
static void on_first_reply(int rc, const struct Stat *stat, const void *data)
{
    hf__zk *zk = (hf__zk *)(uintptr_t)data;

    (void)stat;
    if (hf__zk_is_lost(rc))
        return;
    hf__zk_callback_enter(zk);
    zk->auth_required = rc == ZSESSIONCLOSEDREQUIRESASLAUTH;
    zk->verified = !zk->auth_required;
    pthread_cond_broadcast(&zk->changed);
    hf__zk_callback_leave(zk);
}

static void on_connected(hf__zk *zk)
{
    bool is_reconnect = zk->session != 0;

    zk->session = hf__zk_c.zoo_client_id(zk->handle)->client_id;
    zk->session_ms = hf__zk_c.zoo_recv_timeout(zk->handle);
    zk->connected = true;
    zk->disconnected_us = 0;
    if (!zk->verified)
        hf__zk_c.zoo_aexists(zk->handle, "/", 0, on_first_reply, zk);
    resume(zk);
    if (is_reconnect)
        hf__zk_notify(zk, NULL);
}

void hf__zk_session_event(zhandle_t *handle, int type, int state, const char *path, void *context)
{
    hf__zk *zk = context;

    (void)path;
    (void)handle;
    if (type != HF__ZK_SESSION_EVENT)
        return;
    hf__zk_callback_enter(zk);
    if (zk->closing) {
        zk->connected = false;
    } else if (zk->expired) {
        zk->connected = false; /* the handle is about to be closed */
    } else if (state == HF__ZK_CONNECTED_STATE) {
        on_connected(zk);
    } else if (state == HF__ZK_EXPIRED_STATE) {
        hf__zk_session_expire(zk);
    } else if (state == HF__ZK_AUTH_FAILED_STATE) {
        zk->auth_failed = true;
        hf__zk_session_expire(zk);
        pthread_cond_broadcast(&zk->changed);
    } else {
        on_disconnected(zk);
    }
    hf__zk_callback_leave(zk);
}

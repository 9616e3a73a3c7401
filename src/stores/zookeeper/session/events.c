/* SPDX-License-Identifier: MIT */
/* See events.h. */
#include "stores/zookeeper/session/events.h"

#include <utlist.h>

#include "base/time/clock.h"
#include "stores/zookeeper/session/call.h"
#include "stores/zookeeper/session/claim.h"
#include "stores/zookeeper/session/cleanup.h"
#include "stores/zookeeper/session/expiry.h"
#include "stores/zookeeper/session/operation.h"
#include "stores/zookeeper/session/revocation.h"
#include "stores/zookeeper/session/session_validity.h"
#include "stores/zookeeper/session/watch.h"

#define AUTH_RETRY_MS 2000 /* after the servers have refused this client */

/* ---- a new connection ---- */

static void on_first_reply(hf__zk_op *op)
{
    hf__zk *zk = op->zk;
    int     rc = op->calls[0].rc;

    hf__zk_op_done(op);
    if (hf__zk_is_lost(rc)) {
        hf__zk_disconnect(zk, ZCONNECTIONLOSS); /* the next connection asks again */
        return;
    }
    zk->auth_required = rc == ZSESSIONCLOSEDREQUIRESASLAUTH;
    zk->verified = !zk->auth_required;
    if (zk->auth_required)
        zk->backoff_until_us = hf__after_ms(hf__now_us(), AUTH_RETRY_MS);
    pthread_cond_broadcast(&zk->changed);
}

static void send_first_request(hf__zk_op *op)
{
    if (!hf__zk_batch(op, 1, on_first_reply))
        return;
    hf__zk_exists(op, "/");
    hf__zk_batch_sent(op);
}

/* A server that requires authentication opens a session for anyone, and refuses the first request. Returns false when
 * out of memory. */
static bool log_in(hf__zk *zk)
{
    hf__zk_op *op;

    if (zk->config.digest != NULL && !hf__zk_encode_auth(&zk->connection->out, zk->config.digest))
        return false;
    if (zk->verified)
        return true;
    op = hf__zk_op_new(zk, NULL, send_first_request, false);
    if (op != NULL)
        op->start(op);
    return op != NULL;
}

void hf__zk_on_connected(hf__zk *zk)
{
    hf__zk_op *op;

    if (!log_in(zk))
        hf__zk_disconnect(zk, ZCONNECTIONLOSS);
    while (zk->connected && (op = zk->parked) != NULL) {
        hf__zk_op_unpark(op);
        op->start(op);
    }
    hf__zk_cleanup_all(zk);
    hf__zk_revocation_watch_all(zk);
}

/* ---- messages; each handler returns false if its message is malformed ---- */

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

static bool on_watch_event(hf__zk *zk, hf__zk_input *message)
{
    hf__zk_watch *watch;
    hf__zk_input  path;

    if (!hf__zk_decode_event(message, &path))
        return false;
    HASH_FIND(hh, zk->watches, path.at, path.left, watch);
    if (watch == NULL)
        return true;
    watch->armed = false;
    watch->setting++; /* keeps it, should a holder's new call fail at once */
    notify_claims(watch);
    hf__zk_watch_call_done(watch, false);
    return true;
}

static bool on_ping_reply(hf__zk *zk, int rc)
{
    if (zk->ping_sent_us == 0)
        return false;
    if (rc == ZOK) {
        hf__zk_record_heartbeat(zk, zk->ping_sent_us);
        zk->dials = 0;
    }
    zk->ping_sent_us = 0;
    if (rc == ZSESSIONEXPIRED)
        hf__zk_session_expire(zk);
    return true;
}

static bool on_auth_reply(hf__zk *zk, int rc)
{
    if (rc == ZOK)
        return true;
    zk->auth_failed = true;
    zk->backoff_until_us = hf__after_ms(hf__now_us(), AUTH_RETRY_MS);
    hf__zk_session_expire(zk);
    pthread_cond_broadcast(&zk->changed);
    return true;
}

static bool on_reply(hf__zk *zk, const hf__zk_header *header, hf__zk_input *message)
{
    hf__zk_call *call = zk->sent_calls;
    hf__zk_reply reply;

    if (call == NULL || call->xid != header->xid)
        return false;
    reply = hf__zk_decode_reply(message, header, call->type);
    if (message->malformed)
        return false;
    if (header->zxid > zk->last_zxid)
        zk->last_zxid = header->zxid;
    DL_DELETE(zk->sent_calls, call);
    hf__zk_call_complete(call, &reply);
    return true;
}

static bool dispatch(hf__zk *zk, const hf__zk_header *header, hf__zk_input *message)
{
    switch (header->xid) {
    case HF__ZK_EVENT_XID:
        return on_watch_event(zk, message);
    case HF__ZK_PING_XID:
        return on_ping_reply(zk, header->rc);
    case HF__ZK_AUTH_XID:
        return on_auth_reply(zk, header->rc);
    default:
        return on_reply(zk, header, message);
    }
}

void hf__zk_on_message(hf__zk *zk, hf__zk_input *message)
{
    hf__zk_header header;

    if (!hf__zk_decode_header(message, &header) || !dispatch(zk, &header, message))
        hf__zk_disconnect(zk, ZMARSHALLINGERROR);
}

/* ---- the end ---- */

void hf__zk_on_closed(hf__zk *zk, int rc)
{
    hf__zk_call *call;

    while ((call = zk->sent_calls) != NULL) {
        DL_DELETE(zk->sent_calls, call);
        hf__zk_call_complete(call, &(hf__zk_reply){.rc = rc, .first_rc = rc});
    }
    hf__zk_watches_drop(zk);
}

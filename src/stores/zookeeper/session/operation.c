/* SPDX-License-Identifier: MIT */
/* See operation.h. */
#include "stores/zookeeper/session/operation.h"

#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include <utlist.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "stores/zookeeper/session/claim.h"

/* The driver of a driven operation watches the time itself. */
void hf__zk_op_set_deadline(hf__zk_op *op, int64_t at_us)
{
    hf__zk *zk = op->zk;

    op->until_us = at_us;
    if (op->driven)
        return;
    hf__heap_set(&zk->deadlines, &op->deadline, at_us);
    if (at_us >= zk->timer_next_us)
        return;
    zk->timer_next_us = at_us;
    hf__loop_wake(&zk->timer_loop);
}

static int64_t first_deadline_us(const hf_request *request)
{
    return request->verb == HF_VERB_RENEW ? MAX(request->deadline_us, request->renew.useful_until_us)
                                          : request->deadline_us;
}

void hf__zk_op_note_reply(hf__zk_op *op)
{
    int64_t timeout_ms = op->zk->base.env->server_timeout_ms;

    if (op->request != NULL && (op->driven || op->request->verb == HF_VERB_BREAK))
        hf__zk_op_set_deadline(op, MAX(op->until_us, hf__after_ms(hf__now_us(), timeout_ms)));
}

hf__zk_op *hf__zk_op_new(hf__zk *zk, hf_request *request, hf__zk_step *start, bool driven)
{
    hf__zk_op *op = calloc(1, sizeof *op);

    if (op == NULL)
        return NULL;
    op->completion = calloc(1, sizeof *op->completion);
    if ((request != NULL && op->completion == NULL) || !hf__heap_reserve(&zk->deadlines, zk->deadlines.count + 1)) {
        free(op->completion);
        free(op);
        return NULL;
    }
    op->zk = zk;
    op->request = request;
    op->internal = request == NULL;
    op->start = start;
    op->calls = op->inline_calls;
    op->capacity = HF__ZK_INLINE_CALLS;
    DL_APPEND(zk->ops, op);
    op->driven = driven;
    if (request == NULL)
        return op;
    request->store_data = op;
    op->begun_us = hf__now_us();
    hf__zk_op_set_deadline(op, first_deadline_us(request));
    return op;
}

static void call_finish(hf__zk_call *call)
{
    free(call->names);
    free(call->path);
    free(call->data);
    memset(call, 0, sizeof *call);
}

static void calls_finish(hf__zk_op *op)
{
    for (size_t i = 0; i < op->count; i++)
        call_finish(&op->calls[i]);
    if (op->calls != op->inline_calls)
        free(op->calls);
    op->calls = op->inline_calls;
    op->capacity = HF__ZK_INLINE_CALLS;
    op->count = 0;
}

static void op_free(hf__zk_op *op)
{
    hf__zk *zk = op->zk;

    hf__zk_op_unpark(op);
    hf__heap_remove(&zk->deadlines, &op->deadline);
    DL_DELETE(zk->ops, op);
    calls_finish(op);
    if (op->claim != NULL)
        hf__zk_claim_unref(op->claim);
    if (op->free_state != NULL)
        op->free_state(op->state);
    free(op->node_data);
    free(op->completion);
    free(op);
}

void hf__zk_op_park(hf__zk_op *op, hf__zk_op **list)
{
    op->list = list;
    DL_APPEND2(*list, op, parked_prev, parked_next);
}

void hf__zk_op_unpark(hf__zk_op *op)
{
    if (op->list == NULL)
        return;
    DL_DELETE2(*op->list, op, parked_prev, parked_next);
    op->list = NULL;
}

void hf__zk_op_run(hf__zk_op *op)
{
    if (op->zk->connected)
        op->start(op);
    else
        hf__zk_op_park(op, &op->zk->parked);
}

void hf__zk_claim_drop(hf__zk *zk, hf__zk_claim *claim)
{
    hf__zk_op *op;

    if (!claim->in_table)
        return;
    HASH_DEL(zk->claims, claim);
    claim->in_table = false;
    hf__zk_claim_reserve(zk, claim, 0);
    hf__zk_claim_clear_lease(zk, claim);
    while ((op = claim->after_cleanup) != NULL) {
        hf__zk_op_unpark(op);
        hf__zk_op_run(op);
    }
    hf__zk_claim_unref(claim);
}

/* Frees the replies of the previous batch, so the caller must first copy what it needs of them. */
bool hf__zk_batch(hf__zk_op *op, size_t count, hf__zk_step *step)
{
    hf__zk_call *calls;

    calls_finish(op);
    op->step = step;
    op->pending = 0;
    op->sending = true;
    op->session = op->zk->session;
    op->sent_us = hf__now_us();
    if (count <= HF__ZK_INLINE_CALLS)
        return true;
    calls = calloc(count, sizeof *calls);
    if (calls == NULL) {
        op->sending = false;
        hf__zk_op_fail(op, HF_EEXHAUSTED, "out of memory for calls to the server");
        return false;
    }
    op->calls = calls;
    op->capacity = count;
    return true;
}

/* True if the claim's lease expired while the batch was in flight. Its nodes are being removed, so the replies are
 * obsolete, and a node created now would belong to no claim. */
static bool claim_expired_in_flight(const hf__zk_op *op)
{
    if (op->request == NULL || op->claim == NULL || !op->claim->dead)
        return false;
    return op->request->verb == HF_VERB_ATTEMPT ||
           (op->request->verb == HF_VERB_RELEASE && op->request->release.to_shared);
}

/* Discards the pending result and restarts the operation. Parks it on `list`, unless that is NULL. */
static void restart(hf__zk_op *op, hf__zk_op **list)
{
    op->status = HF_OK;
    op->answer = HF_REFUSED;
    memset(&op->blocker, 0, sizeof op->blocker);
    if (list != NULL)
        hf__zk_op_park(op, list);
    else
        hf__zk_op_run(op);
}

void hf__zk_op_continue(hf__zk_op *op)
{
    if (op->request == NULL && !op->internal)
        op_free(op);
    else if (!claim_expired_in_flight(op))
        op->step(op);
    else
        restart(op, op->claim->in_table ? &op->claim->after_cleanup : NULL);
}

void hf__zk_batch_sent(hf__zk_op *op)
{
    hf__zk *zk = op->zk;
    bool    has_driver = op->request != NULL && (op->driven || op->request->driven);

    op->sending = false;
    if (op->pending == 0)
        hf__zk_op_continue(op);
    else
        hf__zk_send(zk, op->sent_us, has_driver);
}

static void complete(hf__zk_op *op)
{
    hf_request *request = op->request;

    if (request == NULL)
        return;
    if (request->driven)
        request->store_data = NULL; /* tells a later drive() that it is done */
    if (op->driver != NULL)
        hf__zk_driver_finish(op->driver);
    op->driver = NULL;
    op->completion->request = request;
    hf__zk_defer(op->zk, op->completion);
    op->completion = NULL;
    op->request = NULL;
    hf__heap_remove(&op->zk->deadlines, &op->deadline);
}

/* The request of a driven operation is completed by its driver. */
void hf__zk_op_done(hf__zk_op *op)
{
    if (op->driven) {
        op->failed = true;
        if (op->driver != NULL)
            hf__zk_driver_finish(op->driver);
        return;
    }
    complete(op);
    op->internal = false;
    if (op->pending == 0)
        op_free(op);
}

void hf__zk_op_fail(hf__zk_op *op, int status, const char *format, ...)
{
    char    text[sizeof op->err.text];
    va_list args;

    if (op->request != NULL) {
        va_start(args, format);
        vsnprintf(text, sizeof text, format, args);
        va_end(args);
        op->request->status = hf__fail(&op->request->err, status, "%s", text);
    }
    hf__zk_op_done(op);
}

void hf__zk_op_ready(hf__zk_op *op)
{
    op->ready = true;
    if (op->driver != NULL)
        hf__zk_driver_finish(op->driver);
}

void hf__zk_op_pause(hf__zk_op *op, hf__zk_step *next)
{
    op->start = next;
    op->paused = true;
    hf__zk_op_ready(op);
}

void hf__zk_op_detach(hf__zk_op *op)
{
    op->driven = false;
    op->driver = NULL;
    op->request = NULL;
    hf__zk_op_unpark(op);
    if (op->pending == 0)
        op_free(op);
}

/* The core does not repeat a no-wait attempt, and repeats a renewal only after a pause. So the store restarts both on
 * the next connection, while there is time. */
static bool should_retry(const hf__zk_op *op, int rc)
{
    const hf_request *request = op->request;

    if (rc != ZCONNECTIONLOSS && rc != ZOPERATIONTIMEOUT && rc != ZCLOSING)
        return false;
    if (request == NULL || op->zk->closing || hf__now_us() >= op->until_us)
        return false;
    return request->verb == HF_VERB_RENEW || (request->verb == HF_VERB_ATTEMPT && !request->attempt.queue);
}

static void fail_over_quota(hf__zk_op *op)
{
    hf_request *request = op->request;

    if (request != NULL) {
        request->status =
            hf__fail(&request->err, HF_EREFUSED,
                     "ZooKeeper at %.150s: a hard quota on the lock's folder or one above it is used up; raise it "
                     "(listquota and setquota in zkCli.sh), or remove nodes",
                     op->zk->config.hosts);
        request->err.sys = ENOSPC; /* contract 31 */
    }
    hf__zk_op_done(op);
}

static void fail_refused(hf__zk_op *op, int rc)
{
    hf_request *request = op->request;
    bool        is_permanent =
        rc == ZUNIMPLEMENTED || rc == ZBADARGUMENTS || rc == ZEPHEMERALONLOCALSESSION || rc == ZNOCHILDRENFOREPHEMERALS;

    if (request != NULL) {
        request->status = hf__fail(&request->err, HF_EREFUSED, "ZooKeeper at %.150s refused: %s", op->zk->config.hosts,
                                   hf__zk_rc_text(rc));
        if (!is_permanent)
            hf__error_set_temporary(&request->err);
    }
    hf__zk_op_done(op);
}

void hf__zk_op_fail_rc(hf__zk_op *op, int rc)
{
    const char *hosts = op->zk->config.hosts;

    if (should_retry(op, rc))
        restart(op, &op->zk->parked);
    else if (rc == ZSESSIONCLOSEDREQUIRESASLAUTH)
        hf__zk_op_fail(op, HF_EREFUSED, HF__ZK_AUTH_REQUIRED, hosts);
    else if (hf__zk_is_lost(rc))
        hf__zk_op_fail(op, HF_EUNREACHABLE, "the connection to ZooKeeper at %.150s broke: %s", hosts,
                       hf__zk_rc_text(rc));
    else if (rc == ZNOAUTH || rc == ZAUTHFAILED || rc == ZINVALIDACL)
        hf__zk_op_fail(op, HF_EREFUSED,
                       "ZooKeeper at %.150s: the node's access list does not allow this (%s); put its owner's user and "
                       "password in the URL: zookeeper://user:password@host",
                       hosts, hf__zk_rc_text(rc));
    else if (rc == ZQUOTAEXCEEDED)
        fail_over_quota(op);
    else
        fail_refused(op, rc);
}

int hf__zk_batch_rc(const hf__zk_op *op)
{
    int worst = ZOK;

    for (size_t i = 0; i < op->count; i++) {
        int rc = op->calls[i].rc;
        if (hf__zk_is_lost(rc) || rc == ZSESSIONCLOSEDREQUIRESASLAUTH)
            return rc;
        if (rc != ZOK && rc != ZNONODE && rc != ZNODEEXISTS && !op->calls[i].optional)
            worst = rc;
    }
    return worst;
}

bool hf__zk_batch_has_rc(const hf__zk_op *op, int rc)
{
    for (size_t i = 0; i < op->count; i++)
        if (op->calls[i].rc == rc)
            return true;
    return false;
}

int hf__zk_batch_forbidden_rc(const hf__zk_op *op)
{
    if (hf__zk_batch_has_rc(op, ZQUOTAEXCEEDED))
        return ZQUOTAEXCEEDED;
    for (size_t i = 0; i < op->count; i++)
        if (op->calls[i].optional && (op->calls[i].rc == ZNOAUTH || op->calls[i].rc == ZNOCHILDRENFOREPHEMERALS))
            return op->calls[i].rc;
    return ZOK;
}

void hf__zk_op_expire(hf__zk_op *op)
{
    hf_request *request = op->request;

    if (request != NULL)
        request->status = hf__zk_fail_unanswered(op->zk, &request->err);
    complete(op);
    if (op->pending == 0)
        op_free(op);
}

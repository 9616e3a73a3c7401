/* SPDX-License-Identifier: MIT */
/*
 * Implements ?fence=majority. Before a grant is reported, the highest fence among its voters is written back to a
 * majority. The majority of the next grant shares a server with that one, and this server issues a higher number. So
 * fences increase as long as no voter loses data.
 */
#include "stores/redlock/locks/fence.h"

#include <stdlib.h>
#include <string.h>

#include "base/time/clock.h"
#include "stores/redlock/quorum/quorum_request.h"
#include "stores/redlock/quorum/servers.h"

typedef struct raise_request {
    hf_request          request;
    hf_claim            claim;
    hf__server         *server;
    struct fence_write *parent;
} raise_request;

typedef struct fence_write {
    hf__round      *round;
    pthread_mutex_t mutex;
    size_t          raised, ended, begun;
    bool            reported, sending;
    unsigned        refs;
    raise_request   requests[];
} fence_write;

static void unref(fence_write *r)
{
    bool last;

    pthread_mutex_lock(&r->mutex);
    last = --r->refs == 0;
    pthread_mutex_unlock(&r->mutex);
    if (!last)
        return;
    hf__quorum_unref(&r->round->quorum);
    pthread_mutex_destroy(&r->mutex);
    free(r);
}

static void evaluate(fence_write *r)
{
    size_t majority = r->round->quorum.store->majority;
    bool   done, fails;

    pthread_mutex_lock(&r->mutex);
    done = r->raised >= majority;
    fails = r->raised + (r->begun - r->ended) < majority;
    done = !r->reported && !r->sending && (done || fails);
    r->reported = r->reported || done;
    pthread_mutex_unlock(&r->mutex);
    if (done)
        r->round->on_raised(r->round, !fails);
}

static void raise_done(hf_request *request)
{
    raise_request *sub = request->owner;
    fence_write   *r = sub->parent;

    hf__server_on_done(sub->server, request->status, request->deadline_us);
    pthread_mutex_lock(&r->mutex);
    r->ended++;
    r->raised += request->status == HF_OK && request->verdict.found;
    pthread_mutex_unlock(&r->mutex);
    evaluate(r);
    unref(r);
}

static void begin_raise(fence_write *r, size_t i, int64_t fence)
{
    hf__round     *round = r->round;
    raise_request *sub = &r->requests[i];
    int64_t        now_us = hf__now_us();

    memset(sub, 0, sizeof *sub);
    sub->parent = r;
    sub->server = &round->quorum.store->servers[i];
    sub->claim = round->claim;
    sub->request.claim = &sub->claim;
    sub->request.deadline_us = hf__quorum_deadline_us(&round->quorum, sub->server, now_us, false);
    if (round->original.deadline_us < sub->request.deadline_us)
        sub->request.deadline_us = round->original.deadline_us;
    sub->request.owner = sub;
    sub->request.done = raise_done;
    hf__server_on_sent(sub->server, now_us);
    hf__redis_raise(sub->server->redis, &sub->request, fence);
}

void hf__fence_raise(hf__round *round, uint16_t servers, int64_t fence)
{
    size_t       count = round->quorum.store->count;
    fence_write *r = calloc(1, sizeof *r + count * sizeof r->requests[0]);

    if (r == NULL) {
        round->on_raised(round, false);
        return;
    }
    pthread_mutex_init(&r->mutex, NULL);
    hf__quorum_ref(&round->quorum);
    r->round = round;
    r->begun = (size_t)__builtin_popcount(servers);
    r->refs = (unsigned)r->begun + 1;
    r->sending = true;
    for (size_t i = 0; i < count; i++)
        if (servers & 1u << i)
            begin_raise(r, i, fence);
    pthread_mutex_lock(&r->mutex);
    r->sending = false;
    pthread_mutex_unlock(&r->mutex);
    evaluate(r);
    unref(r);
}

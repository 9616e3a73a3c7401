/* SPDX-License-Identifier: MIT */
/*
 * The least that a lock costs on etcd: the transaction of Go's mutex and a delete, sent with the store's own gRPC code.
 * It encodes both once and does not decode the replies, so it excludes nobody.
 */
#include <stdio.h>
#include <stdlib.h>

#include "agent.h"
#include "base/time/clock.h"
#include "stores/etcd/net/grpc.h"
#include "stores/etcd/protocol/txn.h"

#define PATIENCE_US 60000000

enum { GRANT_TTL = 1, GRANTED_ID = 2, DELETE_KEY = 1 }; /* numbers of fields */

struct owner {
    hf__buffer lock, unlock;
};

static hf__grpc  *grpc;
static hf__buffer reply;
static int64_t    lease;

static void call(const char *method, const hf__buffer *request)
{
    hf__grpc_stream stream;

    hf__grpc_start(&stream, grpc, method, NULL, true);
    hf__grpc_send(&stream, request);
    if (hf__grpc_receive(&stream, &reply, hf__now_us() + PATIENCE_US) != HF__GRPC_OK)
        agent_fail(method, stream.reason);
    hf__grpc_end(&stream);
}

static const char *version(void)
{
    return "-";
}

static void open_client(const char *url)
{
    char              name[64], port[8];
    hf__etcd_endpoint endpoint = {.host = &(hf__host_port){name, port}, .stop_fd = -1, .deadline_us = INT64_MAX};
    hf__buffer        grant = {0};
    hf_error          err;

    if (sscanf(url, "etcd://%63[^:]:%7[0-9]", name, port) != 2)
        agent_fail("URL", url);
    if (hf__grpc_open(&grpc, &endpoint, hf__now_us() + PATIENCE_US, &err) != HF_OK)
        agent_fail("connect", err.text);
    hf__pb_add_int(&grant, GRANT_TTL, 3600);
    call("/etcdserverpb.Lease/LeaseGrant", &grant);
    hf__buffer_finish(&grant);
    lease = hf__pb_int((hf__bytes){reply.bytes, reply.len}, GRANTED_ID);
}

static owner *owner_new(const char *name)
{
    owner               *o = calloc(1, sizeof *o);
    char                 prefix[520], key[540];
    const hf__etcd_range holder = {.prefix = prefix, .limit = 1};

    snprintf(prefix, sizeof prefix, "%s/", name);
    snprintf(key, sizeof key, "%s694d7f3c1a2b3c04", prefix);
    hf__etcd_if_created(&o->lock, key, 0);
    hf__etcd_put(&o->lock, key, lease, o->lock.len);
    hf__etcd_get_range(&o->lock, HF__THEN, &holder);
    hf__etcd_get(&o->lock, HF__ELSE, key);
    hf__etcd_get_range(&o->lock, HF__ELSE, &holder);
    hf__pb_add_bytes(&o->unlock, DELETE_KEY, hf__bytes_of(key));
    return o;
}

static void acquire(owner *o)
{
    call("/etcdserverpb.KV/Txn", &o->lock);
}

static void release(owner *o)
{
    call("/etcdserverpb.KV/DeleteRange", &o->unlock);
}

static void owner_free(owner *o)
{
    hf__buffer_finish(&o->lock);
    hf__buffer_finish(&o->unlock);
    free(o);
}

const library agent_library = {version, open_client, owner_new, acquire, release, owner_free, false};

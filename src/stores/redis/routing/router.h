/* SPDX-License-Identifier: MIT */
/*
 * A router decides which node receives a command. The store chooses one when it opens: single.c for one server, with or
 * without Sentinels, or cluster.c. The lock operations use only this interface.
 */
#ifndef HF_REDIS_ROUTER_H
#define HF_REDIS_ROUTER_H

#include "stores/redis/routing/node.h"

typedef struct hf__router         hf__router;
typedef struct hf__routed_command hf__routed_command;

typedef struct hf__router_ops {
    /* Sets routed->node to the node that serves `key`, and takes a reference to it. */
    void (*route)(hf__routed_command *routed, const char *key, size_t key_len);

    /* A reference keeps a node alive. The nodes of a cluster come and go. */
    void (*ref)(hf__node *node);
    void (*unref)(hf__node *node);

    /* A thread calls these before and after it drives a node's multiplexer. shutdown() waits for such threads. */
    void (*enter)(hf__router *router);
    void (*exit)(hf__router *router);

    /* Implements hf__routed_retry(). `at_once`: the command is to be sent again, whatever the reply. */
    bool (*retry)(hf__routed_command *routed, redisReply *reply, const hf_error *err, bool at_once);

    /* The driver calls this when routed->finished is set. Returns true if the command was sent again. */
    bool (*resume)(hf__routed_command *routed);

    /* Translates an error reply that arrived on `mux` into a status and a message. */
    int (*error)(hf__multiplexer *mux, const redisReply *reply, hf_error *err);

    /* These implement the store operations of the same names. */
    void (*watch)(hf__router *router, const hf_claim *claim, bool dozes);
    void (*unwatch)(hf__router *router, const hf_claim *claim);
    int64_t (*clock_us)(hf__router *router);

    /* Returns the node's clock minus clock_us(). */
    int64_t (*offset_us)(const hf__node *node);

    /* shutdown() completes all pending commands and stops posting. destroy() follows when no reference is left. */
    void (*shutdown)(hf__router *router);
    void (*destroy)(hf__router *router);
} hf__router_ops;

/* The first member of every router. */
struct hf__router {
    const hf__router_ops   *ops;
    const hf__redis_config *config;
    const hf_store_env     *env;
};

#endif

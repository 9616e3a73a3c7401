/* SPDX-License-Identifier: MIT */
/*
 * A command that is routed to the node that serves its key. In a cluster it follows redirections, and it is retried
 * after a pause while its slot migrates or has no node. All of this happens within the command's deadline.
 *
 * If the connection breaks before the reply, the command is sent again, up to a few times. The earlier copy may have
 * run, or may still run. Routed commands must therefore be idempotent, and their owners check `repeats`.
 *
 * The driver sends the redirected commands that it waits for. The event loop sends delayed commands without a
 * driver.
 */
#ifndef HF_REDIS_ROUTED_COMMAND_H
#define HF_REDIS_ROUTED_COMMAND_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "stores/redis/connection/multiplexer.h"
#include "stores/redis/routing/node.h"
#include "stores/redis/routing/router.h"

struct hf__routed_command {
    hf__command command; /* its done() must call hf__routed_retry() first */
    hf__router *router;
    hf__node   *node; /* the current or latest target */

    /* Rebuilds the command for a new node. NULL if the command is the same for all nodes. */
    void (*compose)(hf__routed_command *routed);

    /* Called before each sending, unless it is NULL. Returns the multiplexer to use, or NULL if there is none. */
    hf__multiplexer *(*prepare)(hf__routed_command *routed);
    hf__multiplexer *driven_mux; /* where the latest driven sending went */

    /* Retries and redirections. */
    hf__routed_command *next;
    hf__node           *to;       /* the next target; NULL: the slot's owner at that time */
    int64_t             retry_us; /* when to send it again */
    uint16_t            slot;
    uint8_t             redirects;   /* how often the cluster has rerouted it */
    uint8_t             repeats;     /* how often it was resent after a lost connection */
    bool                driven;      /* a thread drives it, or is about to */
    bool                asking;      /* send ASKING first */
    bool                must_resend; /* the driver must send it again */
    atomic_bool         finished;    /* set last, on completion or with must_resend */
};

/* Finds the node for the lock's key, and holds a reference until hf__routed_finish(). `routed` must be zeroed,
 * except for `command`, `compose`, `prepare` and `driven`. */
void hf__routed_init(hf__routed_command *routed, hf__router *router, const char *name, size_t name_len);
void hf__routed_finish(hf__routed_command *routed);

/* Sends the command to its current node, preceded by `before` unless that is NULL. Its done() owns it from then on,
 * and may call this again with `driven` false. */
void hf__routed_send(hf__routed_command *routed, hf__command *before, bool driven);

/* Call from done(). Returns true, and frees `reply`, if the command will be sent again. */
bool hf__routed_retry(hf__routed_command *routed, redisReply *reply, const hf_error *err);

/* Call from done(), if the server has not run the command. Returns true if it will be sent again. */
bool hf__routed_resend(hf__routed_command *routed);

#endif

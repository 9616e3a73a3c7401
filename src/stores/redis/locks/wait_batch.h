/* SPDX-License-Identifier: MIT */
/*
 * One WAIT confirms all commands that a connection of the wait pool sends together. They form a batch, which ends with
 * a census (protocol/census.h) and the WAIT. The connection sends nothing else until WAIT has returned, so the next
 * batch gathers meanwhile. A lone command is a batch of its own, and leaves in one write with its WAIT.
 *
 * WAIT must name its number before the census has a reply, so it takes that of the node's last census. The members then
 * judge the outcome by the new one. If the URL gives the number, there is no census.
 *
 * Threads: the multiplexer builds a batch under its mutex. Two threads may then handle the two replies, and the later
 * one reports the outcome.
 */
#ifndef HF_REDIS_WAIT_BATCH_H
#define HF_REDIS_WAIT_BATCH_H

#include "stores/redis/connection/wait_pool.h"
#include "stores/redis/protocol/census.h"

typedef struct hf__wait_outcome {
    hf_error   err;        /* unless its status is HF_OK, the rest is invalid */
    uint64_t   generation; /* of the connection that has answered. WAIT covers no write of another one */
    hf__census census;
    int        asked, confirmed; /* numbers of replicas */
    int64_t    wait_ms;          /* the timeout of WAIT */
    int64_t    deadline_us;      /* the earliest among the members */
} hf__wait_outcome;

typedef struct hf__wait_member hf__wait_member;
struct hf__wait_member {
    hf__wait_entry *entry;
    int             at_least; /* WAIT asks for no fewer replicas */
    int64_t         limit_ms; /* and waits no longer */

    void (*on_join)(hf__wait_member *member); /* called under the multiplexer's mutex */
    void (*on_outcome)(hf__wait_member *member, const hf__wait_outcome *outcome); /* follows each on_join() */

    hf__wait_member *next;
};

/* Makes the command a member of the batch in which it is sent. One that fails before then joins none. */
void hf__wait_batch_enlist(hf__command *command, hf__wait_member *member);

#endif

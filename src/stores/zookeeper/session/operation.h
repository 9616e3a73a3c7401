/* SPDX-License-Identifier: MIT */
/*
 * An operation is a request in progress: a chain of steps, each of which sends one batch of calls to the server. An
 * operation whose request has timed out lives on until its replies arrive, because they show which nodes its claim
 * has. Call under the mutex.
 */
#ifndef HF_ZOOKEEPER_SESSION_OPERATION_H
#define HF_ZOOKEEPER_SESSION_OPERATION_H

#include "stores/zookeeper/protocol/node_data.h"
#include "stores/zookeeper/session/state.h"

#define HF__ZK_PENDING 1

/* One call to the server, and its reply. */
struct hf__zk_call {
    hf__zk_op       *op;
    hf__zk_call     *prev, *next; /* in zk->sent_calls */
    int32_t          xid;
    enum hf__zk_type type;
    int              rc;       /* of codes.h, or HF__ZK_PENDING */
    int              first_rc; /* multi: of its first change */
    char            *path;     /* create: the new node. For other calls the step may keep a path here */
    hf__zk_stat      stat;
    char           **names; /* children: their names */
    size_t           count;
    char            *data; /* get: the node's data */
    size_t           data_len;
    bool             creates;  /* creates a node of the claim */
    bool             optional; /* a refusal does not fail the batch: a folder may exist, for example */
    hf__zk_watch    *watch;    /* the watch that the call sets */
};

typedef void hf__zk_step(hf__zk_op *op);

#define HF__ZK_INLINE_CALLS 8

struct hf__zk_op {
    hf__zk            *zk;
    hf__zk_op         *prev, *next;               /* in zk->ops */
    hf__zk_op         *parked_prev, *parked_next; /* waiting for a session or a cleanup */
    hf__zk_op        **list;                      /* the list it is parked on, or NULL */
    hf__zk_completion *completion;                /* preallocated, so completing needs no memory */
    hf_request        *request;                   /* NULL: completed, or internal */
    bool               internal;                  /* continues without a request */
    bool               driven, ready, failed;     /* list, check: drive() waits for ready or failed */
    bool               paused;                    /* ready with one page; `start` reads the next */
    hf__zk_driver     *driver;                    /* NULL: none at present */
    hf__zk_claim      *claim;                     /* holds a reference */
    hf__zk_step       *start, *step;
    hf__timer          deadline;
    int64_t            begun_us;     /* the core counts a lease from before this time */
    int64_t            until_us;     /* the request's deadline, or the later one of contract 25 or 26 */
    int64_t            session;      /* in which the batch was sent */
    int64_t            sent_us;      /* read before the batch was sent */
    int64_t            committed_us; /* sent_us of the last batch with a committed write, or 0 */
    hf__zk_call       *calls, inline_calls[HF__ZK_INLINE_CALLS];
    size_t             count, capacity, pending;
    bool               sending;
    unsigned           tries;
    void              *state; /* private to the operation; freed with it */
    void (*free_state)(void *state);
    /* For attempts. */
    hf_claim         requested;
    char            *node_data;
    size_t           node_data_len;
    hf__stored_mark  last_try; /* once: the live mark, which is not done; all zero if there is none */
    /* The result to report once the node is removed. */
    int64_t          place;
    size_t           used; /* permits in use */
    int              status, answer;
    hf_error         err;
    hf__zk_node_data blocker;
};

/* Returns NULL when out of memory. `request` is NULL for an internal operation. */
hf__zk_op *hf__zk_op_new(hf__zk *zk, hf_request *request, hf__zk_step *start, bool driven);
void       hf__zk_op_detach(hf__zk_op *op); /* the driver gives up a driven operation */

/* Sets the time at which the operation's request fails. */
void hf__zk_op_set_deadline(hf__zk_op *op, int64_t at_us);

/* A reply gives a listing, a break or a check another server timeout (contract 25). */
void hf__zk_op_note_reply(hf__zk_op *op);

/* Starts the operation, or parks it until there is a connection. */
void hf__zk_op_run(hf__zk_op *op);
void hf__zk_op_park(hf__zk_op *op, hf__zk_op **list);
void hf__zk_op_unpark(hf__zk_op *op);

/* Removes a claim from the table, and runs the operations that are parked on it. */
void hf__zk_claim_drop(hf__zk *zk, hf__zk_claim *claim);

/* Begins a batch of up to `count` calls. `step` runs when all have replies. When out of memory, fails the operation
 * and returns false. */
bool hf__zk_batch(hf__zk_op *op, size_t count, hf__zk_step *step);
void hf__zk_batch_sent(hf__zk_op *op); /* may run the step and free the operation */

/* Runs the next step, once the batch has all its replies. May free the operation. */
void hf__zk_op_continue(hf__zk_op *op);

/* Hands the complete results of a driven operation to its driver. */
void hf__zk_op_ready(hf__zk_op *op);

/* The same for one page of the results. The driver may then run the operation again, from the step `next`. */
void hf__zk_op_pause(hf__zk_op *op, hf__zk_step *next);

/* These end the operation and may free it. */
void hf__zk_op_done(hf__zk_op *op);
void hf__zk_op_fail(hf__zk_op *op, int status, const char *format, ...) __attribute__((format(printf, 3, 4)));
void hf__zk_op_fail_rc(hf__zk_op *op, int rc);
void hf__zk_op_expire(hf__zk_op *op); /* its deadline has passed */

/* The batch's worst error, ignoring missing and existing nodes. Connection errors come first. ZOK if there is none. */
int hf__zk_batch_rc(const hf__zk_op *op);

bool hf__zk_batch_has_rc(const hf__zk_op *op, int rc);

/* Why the claim's missing folder cannot be created: a quota, no permission, or an ephemeral parent. ZOK if it can. */
int hf__zk_batch_forbidden_rc(const hf__zk_op *op);

#endif

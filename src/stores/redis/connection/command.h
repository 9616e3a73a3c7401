/* SPDX-License-Identifier: MIT */
/* A command as it is submitted to a multiplexer. */
#ifndef HF_REDIS_COMMAND_H
#define HF_REDIS_COMMAND_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <hiredis/hiredis.h>
#include <holdfast.h>

#include "stores/redis/net/handshake.h"

#define HF__BATCH_END_MAX 2

/* The submitter owns the command and keeps it valid until done() is called. */
typedef struct hf__command hf__command;
struct hf__command {
    const char *text; /* `len` bytes of RESP, valid until done() */
    size_t      len;
    int64_t     deadline_us;

    /* Called once, on any thread, with no lock held. The callee frees `reply` with freeReplyObject(). A
     * server error is a reply too. If `reply` is NULL, `err` has the reason, and `maybe_sent` says whether the
     * server may have run the command. It ignores a renewal's copy on a silent connection, which does no harm. */
    void (*done)(hf__command *command, redisReply *reply, const hf_error *err);
    void *owner;
    bool  blocks;     /* WAIT: later commands are held back until its reply, as Valkey 9 may leave them unread */
    bool  is_release; /* also sent over a silent connection while there is no new one */
    bool  is_undo;    /* a release whose claim may try again, so it must not arrive late */
    bool  patient;    /* its deadline moves with that of a connection that is opening (store.h, contract 25) */
    bool  maybe_sent;
    bool  copied; /* such a copy was sent, so the reply may be that of the second run */

    /* For a renewal (contract 26); otherwise NULL. The command outlasts its deadline until this time, which any thread
     * may lower. If its connection falls silent, it is also sent on the next one, and the first reply counts. */
    const atomic_int_least64_t *useful_until_us;

    /* For a member of a batch (locks/wait_batch.h); otherwise NULL. Before the multiplexer sends such commands, it
     * passes them all to this function, linked by `next` and under its mutex, and clears the function in each. It
     * returns up to HF__BATCH_END_MAX commands that are to follow them, linked likewise, or NULL if out of memory. */
    hf__command *(*end_batch)(hf__command *members, const hf__server_info *server);
    void *batch_member;

    /* Private to the multiplexer. */
    hf__command *next;
    uint64_t     late_reply; /* the number of its reply on the silent connection; 0: it awaits none there */
};

#endif

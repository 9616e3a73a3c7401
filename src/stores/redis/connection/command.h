/* SPDX-License-Identifier: MIT */
/* A command as it is submitted to a multiplexer. */
#ifndef HF_REDIS_COMMAND_H
#define HF_REDIS_COMMAND_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <hiredis/hiredis.h>
#include <holdfast.h>

/* The submitter owns the command and keeps it valid until done() is called. */
typedef struct hf__command hf__command;
struct hf__command {
    const char *text; /* `len` bytes of RESP, valid until done() */
    size_t      len;
    int64_t     deadline_us;

    /* Called once, on the thread that drives, with no lock held. The callee frees `reply` with freeReplyObject(). A
     * server error is a reply too. If `reply` is NULL, `err` has the reason, and `maybe_sent` says whether the
     * server may have run the command. */
    void (*done)(hf__command *command, redisReply *reply, const hf_error *err);
    void *owner;
    bool  blocks;     /* WAIT: later commands are held back until its reply, as Valkey 9 may leave them unread */
    bool  is_release; /* also sent over a silent connection while there is no new one */
    bool  maybe_sent;

    hf__command *next; /* private to the multiplexer */
};

#endif

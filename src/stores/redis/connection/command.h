/* SPDX-License-Identifier: MIT */
/* A command as it is submitted to a multiplexer. */
#ifndef HF_REDIS_COMMAND_H
#define HF_REDIS_COMMAND_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <hiredis/hiredis.h>
#include <holdfast.h>

/* One command; the submitter's memory until done() is called. */
typedef struct hf__command hf__command;
struct hf__command {
    const char *text; /* in RESP, `len` bytes; the submitter's until done() */
    size_t      len;
    int64_t     deadline_us;

    /* Called once, on whichever thread drives, with no lock held. `reply` is the callee's to free (freeReplyObject);
     * NULL: no answer came, and err says why. `maybe_sent` then says whether the server may have run it. An error of
     * the server is a reply. */
    void (*done)(hf__command *command, redisReply *reply, const hf_error *err);
    void *owner;
    bool  blocks;     /* WAIT: nothing is sent behind it before its answer; Valkey 9 may leave that unread */
    bool  is_release; /* a release: sent over a connection that fell silent as well, while there is no new one */
    bool  maybe_sent;

    hf__command *next; /* the connection's own */
};

#endif

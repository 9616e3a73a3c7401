/* SPDX-License-Identifier: MIT */
/*
 * A connection that a multiplexer has given up because it fell silent. The server may only be slow, so its replies are
 * still read, and numbered from 1. The multiplexer's mutex guards it, and no function blocks.
 */
#ifndef HF_REDIS_SILENT_CONNECTION_H
#define HF_REDIS_SILENT_CONNECTION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "stores/redis/connection/command.h"
#include "stores/redis/net/connection.h"

typedef struct hf__silent_connection {
    hf__connection *conn;           /* NULL: none */
    uint64_t        sent, received; /* commands that were unanswered or came later, and their replies */
    bool            release_sent;
    bool            has_renewed;  /* a renewal has had its reply from here */
    bool            replaced;     /* a newer connection has opened */
    bool            server_moved; /* its replies must be ignored */
} hf__silent_connection;

/* Resets the connection, if there is one. */
void hf__silent_drop(hf__silent_connection *silent);

/* Like hf__silent_drop(), but closes it in order if a reset could discard a release. */
void hf__silent_finish(hf__silent_connection *silent);

bool hf__silent_is_readable(const hf__silent_connection *silent);

/* Whether it has answered everything, and can be used again in place of a new connection. */
bool hf__silent_has_recovered(const hf__silent_connection *silent);

/* Sends a copy of a release, unless there is a better way. Returns false if the connection is closed or full. */
bool hf__silent_send_release(hf__silent_connection *silent, hf__command *release);

/* Reads up to `max` replies, which the caller frees, and adds *count to `received`. Returns false if the connection is
 * broken. */
bool hf__silent_read(hf__silent_connection *silent, redisReply **replies, size_t max, size_t *count);

#endif

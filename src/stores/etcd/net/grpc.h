/* SPDX-License-Identifier: MIT */
/*
 * gRPC over one HTTP/2 connection, for many threads. It has no thread of its own. One of the threads that wait for a
 * message reads for all of them, and passes that duty on when it leaves. A connection that has failed stays failed.
 */
#ifndef HF_ETCD_NET_GRPC_H
#define HF_ETCD_NET_GRPC_H

#include <pthread.h>

#include "base/buffer.h"
#include "base/table.h"
#include "stores/net/dial.h"

enum hf__grpc_code {
    HF__GRPC_TIMEOUT = -2, /* this and the next are local outcomes */
    HF__GRPC_BROKEN = -1,
    HF__GRPC_OK = 0,
    HF__GRPC_INVALID_ARGUMENT = 3,
    HF__GRPC_NOT_FOUND = 5,
    HF__GRPC_PERMISSION_DENIED = 7,
    HF__GRPC_RESOURCE_EXHAUSTED = 8,
    HF__GRPC_OUT_OF_RANGE = 11,
    HF__GRPC_UNIMPLEMENTED = 12,
    HF__GRPC_UNAUTHENTICATED = 16,
};

typedef struct hf__grpc hf__grpc;

/* One call. Its members are private, except that `reason` explains a failed receive after the stream has ended. */
typedef struct hf__grpc_stream {
    hf__grpc      *grpc;
    int32_t        id;
    bool           unary, closed, waiting;
    hf__buffer     out, in;
    int            code;
    char           reason[200];
    pthread_cond_t changed;
    UT_hash_handle hh;
} hf__grpc_stream;

/* Connects by the plan, whose protocol and kind it sets, and waits for the server's settings. Sets plan->turn to that
 * of the winner, or of the last address that was tried. The caller gets one reference. Every wait, now and later, ends
 * when stop_fd (-1: none) is readable. */
[[nodiscard]] int hf__grpc_open(hf__grpc **grpc, hf__dial_plan *plan, int stop_fd, hf_error *err);
hf__grpc         *hf__grpc_ref(hf__grpc *grpc);
void              hf__grpc_unref(hf__grpc *grpc); /* NULL is allowed */
const char       *hf__grpc_address(const hf__grpc *grpc);

/* How long the server took to send its settings, which is one round trip at most. */
int64_t hf__grpc_greeting_us(const hf__grpc *grpc);

/* Fails all streams, now and later. */
void hf__grpc_abort(hf__grpc *grpc);

/* Neither blocks, and the next receive reports their failures. A unary call sends exactly one message. `token` may be
 * NULL. The stream holds a reference to the connection. */
void hf__grpc_start(hf__grpc_stream *stream, hf__grpc *grpc, const char *method, const char *token, bool unary);
void hf__grpc_send(hf__grpc_stream *stream, const hf__buffer *message);

/* Replaces *message by the stream's next message. Returns an hf__grpc_code. */
int hf__grpc_receive(hf__grpc_stream *stream, hf__buffer *message, int64_t until_us);

/* Cancels the call if it still runs. */
void hf__grpc_end(hf__grpc_stream *stream);

#endif

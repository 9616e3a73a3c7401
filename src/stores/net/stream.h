/* SPDX-License-Identifier: MIT */
/*
 * A connected socket with buffered output and optional TLS. It has a write side (queue, flush, has_unsent, events) and
 * a read side (receive). Each side allows one thread at a time, and one thread may write while another reads. Securing
 * and closing need both sides.
 *
 * A failure is a negative errno of the socket or an hf__stream_failure. hf__stream_fail() puts it into words.
 */
#ifndef HF_TRANSPORT_STREAM_H
#define HF_TRANSPORT_STREAM_H

#include <limits.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "stores/net/tls.h"

#define HF__STREAM_CHUNK 16384 /* the most bytes that one receive takes from the socket */

enum hf__stream_failure {
    HF__STREAM_END = INT_MIN, /* the peer has closed the connection */
    HF__STREAM_NO_MEMORY,
    HF__STREAM_REFUSED,   /* by TLS, which has filled in the error with HF_EREFUSED */
    HF__STREAM_NOT_TAKEN, /* the sink has returned false */
};

/* Starts zeroed. The owner sets `fd` and `tls`, and hf__stream_close() frees both. */
typedef struct hf__stream {
    int         fd;           /* negative: none */
    hf__tls    *tls;          /* NULL: plaintext */
    const char *kind;         /* messages name the peer by this and its address: "the Redis server", "etcd at" */
    char        address[400]; /* "host:port", "host:port (numeric address)" or the path of a socket */
    bool        has_answered; /* a part of the peer's TLS handshake has arrived */
    char       *out;          /* as it goes to the socket */
    size_t      out_from, out_len, out_capacity;
    char        in[HF__STREAM_CHUNK]; /* used only within a call */
} hf__stream;

/* Wipes the output, which may hold a password. */
void hf__stream_close(hf__stream *stream);

/* Explains a failure, and returns its status. For HF__STREAM_REFUSED, TLS has filled in `err` already. */
int hf__stream_fail(const hf__stream *stream, int failure, hf_error *err);

/* Advances the TLS handshake without blocking. Returns 1 when it is done, 0 if it must be called again after one of
 * hf__stream_events(), or a failure. Its last message, or the alert after a refusal, awaits the next flush. */
int hf__stream_secure(hf__stream *stream, hf_error *err);

/* Copies the bytes for sending. Returns false, with nothing queued, if out of memory or if TLS has failed. */
bool hf__stream_queue(hf__stream *stream, const void *bytes, size_t len);

/* Sends as much as possible without blocking. Returns 0 even if data remains, or a failure. HF__STREAM_NO_MEMORY loses
 * nothing, so a later flush may succeed. */
int  hf__stream_flush(hf__stream *stream);
bool hf__stream_has_unsent(const hf__stream *stream);

/* POLLIN, plus POLLOUT if data is unsent. */
short hf__stream_events(const hf__stream *stream);

/* Takes received plaintext, which is valid only during the call. */
typedef bool hf__stream_sink(void *arg, const char *bytes, size_t len);

/* Receives once, waiting as hf__socket_receive() does. The sink gets all that can be decrypted, even if a failure
 * follows it. Returns the number of bytes that have left the socket, possibly 0, or a failure. */
int hf__stream_receive(hf__stream *stream, int64_t until_us, hf__stream_sink *sink, void *arg, hf_error *err);

#endif

/* SPDX-License-Identifier: MIT */
/* A TCP connection, with or without TLS. Only open and wait block. One thread at a time may read or flush. */
#ifndef HF_ETCD_NET_CONNECTION_H
#define HF_ETCD_NET_CONNECTION_H

#include "base/buffer.h"
#include "base/url/host_list.h"
#include "stores/net/stream.h"

typedef struct hf__etcd_endpoint {
    const hf__host_port  *host;
    const hf__tls_config *tls;         /* NULL: plaintext */
    size_t                rotation;    /* selects which of the host's addresses is tried first */
    int                   stop_fd;     /* every wait ends when this is readable */
    int64_t               deadline_us; /* of the name lookup and all later steps */
    int64_t               patience_ms; /* each reply of the server moves that deadline this far from then; may be 0 */
} hf__etcd_endpoint;

typedef struct hf__etcd_connection {
    int        stop_fd;
    hf__buffer plaintext;    /* the caller adds its output here, so that one TLS record takes all of it */
    char       address[272]; /* host:port */
    hf__stream stream;
} hf__etcd_connection;

/* Each step of the handshake gets as much time as the first, which ends at *until_us. Afterwards that is the end of one
 * more step. Call close after a failure too. */
int  hf__etcd_connection_open(hf__etcd_connection *c, const hf__etcd_endpoint *endpoint, int64_t *until_us,
                              hf_error *err);
void hf__etcd_connection_close(hf__etcd_connection *c);

/* Sends as much as the socket accepts. */
int hf__etcd_connection_flush(hf__etcd_connection *c, hf_error *err);

/* Receives once without blocking. Returns what hf__stream_receive() does, and fills in `err` for every failure but that
 * of the sink. */
int hf__etcd_connection_read(hf__etcd_connection *c, hf__stream_sink *sink, void *arg, hf_error *err);

/* Polls the socket, and may return early. Returns false if stop_fd is readable. */
bool hf__etcd_connection_wait(const hf__etcd_connection *c, short events, int64_t until_us);

#endif

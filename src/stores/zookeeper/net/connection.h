/* SPDX-License-Identifier: MIT */
/* One connection to a server, with or without TLS. It has no lock: one thread at a time may use it. */
#ifndef HF_ZOOKEEPER_NET_CONNECTION_H
#define HF_ZOOKEEPER_NET_CONNECTION_H

#include "stores/net/dial.h"
#include "stores/zookeeper/protocol/wire.h"

typedef struct hf__zk_connection {
    hf__stream   stream;
    hf__buffer   out; /* messages for the next flush; callers append to it */
    hf__buffer   in;
    bool         has_greeted; /* the handshake has been sent */
    hf__zk_input unread;      /* the end of `in` */
} hf__zk_connection;

/* Opens such connections. Its `arg` is an hf__zk_handshake, which the winner replaces with the server's reply. */
extern const hf__dial_protocol hf__zk_protocol;

/* Sends as much of `out` as the socket takes. A failure shuts the socket down, so the next receive reports it. */
void hf__zk_connection_flush(hf__zk_connection *connection);

/* The events to poll the socket for. */
short hf__zk_connection_events(const hf__zk_connection *connection);

/* Receives once without blocking, and extends `unread`. Returns 1 if bytes have arrived, 0 if not, or a negative
 * status if the connection has ended. */
int hf__zk_connection_receive(hf__zk_connection *connection, hf_error *err);

/* Sends the rest of `out`, and discards input until the server closes the connection. Closing a socket with unread
 * data would reset the connection, and the server might then discard the last request. */
void hf__zk_connection_drain(hf__zk_connection *connection, int64_t until_us);

/* Ends the connection, even if a forked child shares the socket. Wakes the threads that poll it. */
void hf__zk_connection_shut_down(const hf__zk_connection *connection);

void hf__zk_connection_free(hf__zk_connection *connection);

#endif

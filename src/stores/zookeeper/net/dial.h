/* SPDX-License-Identifier: MIT */
/*
 * One round of the search for a server. The addresses are dialled in order. While one is silent the next begins beside
 * it, so each has the whole timeout for each of its steps. The first handshake that succeeds ends the round.
 */
#ifndef HF_ZOOKEEPER_NET_DIAL_H
#define HF_ZOOKEEPER_NET_DIAL_H

#include <stdatomic.h>

#include "stores/zookeeper/net/connection.h"

/* Another thread may read this. */
typedef struct hf__zk_progress {
    int             stage; /* the furthest of all rounds */
    _Atomic int64_t at_us; /* when a server first got that far */
} hf__zk_progress;

/* The way to one server. */
typedef struct hf__zk_dial {
    hf__zk_connection *connection; /* NULL: not begun, or failed */
    int                stage;
    int64_t            stage_us; /* when its last step began */
    bool               timed_out;
    hf_error           err; /* HF_OK, HF_EUNREACHABLE, HF_EEXHAUSTED, or from TLS: HF_EREFUSED or HF_EINVALID */
} hf__zk_dial;

typedef struct hf__zk_round {
    const hf__zk_address *addresses;
    hf__zk_dial          *dials; /* one for each address, zeroed */
    size_t                count;
    const hf__tls_config *tls; /* NULL: plain TCP */
    int64_t               server_timeout_ms;
    int64_t               patience_ms; /* for TLS, and again for the handshake */
    const atomic_bool    *stop;        /* ends the round within a slice */
    hf__zk_progress      *progress;
    hf__zk_handshake      handshake; /* the request, and then the winner's reply */

    size_t  begun;   /* dials */
    int64_t next_us; /* when the next one begins at the latest */
} hf__zk_round;

/* Blocks. Returns the dial that has won, or NULL. The caller owns its connection, and its stage_us precedes the
 * handshake. */
hf__zk_dial *hf__zk_round_run(hf__zk_round *round);

#endif

/* SPDX-License-Identifier: MIT */
/*
 * Connects to the first address that answers, for Redis, ZooKeeper and etcd.
 *
 * Each address has a dial (dial.h). The dials begin in order: the next one after the stagger (base/io/stagger.h), or at
 * once when another has failed. A slow dial goes on beside the later ones, and the first to complete the store's
 * handshake wins. So a silent address costs only the stagger, and a distant one is not cut short.
 *
 * A dialer has no thread and no mutex. One thread at a time may use it, and that thread runs the store's callbacks.
 */
#ifndef HF_NET_DIALER_H
#define HF_NET_DIALER_H

#include "stores/net/dial.h"

/* The store may read the members until it finishes the dialer. */
typedef struct hf__dialer {
    hf__dial_plan  plan;
    hf__dial      *dials;       /* in the order of their turns */
    hf__dial      *winner;      /* the one that is open, or nullptr */
    hf__dial_state furthest;    /* that any dial has reached without failing */
    int64_t        answered_us; /* the most of any dial. It moves the deadline, so only silence runs that out */
    int64_t        next_us;     /* when the next queued dial begins */
    hf_error       cause;       /* the first refusal, or else the last failure */
} hf__dialer;

/* Does no I/O. If memory runs out, the first advance reports that. */
void hf__dialer_start(hf__dialer *dialer, const hf__dial_plan *plan);

/* Closes all connections that the store has not taken. A zeroed or finished dialer is allowed. */
void hf__dialer_finish(hf__dialer *dialer);

/* Goes on as far as possible without blocking. Returns 1 if there is a winner, 0 if there may yet be one, or else
 * HF_EUNREACHABLE, HF_EREFUSED (a certificate), HF_EINVALID (a file named in the URL), HF_EEXHAUSTED, or the failure of
 * a handshake. Call it again only after 0. */
[[nodiscard]] int hf__dialer_advance(hf__dialer *dialer, hf_error *err);

/* Fills `fds` with what to poll for, and the rest of it with -1. Returns when to advance even without an event, which
 * is soon if `fds` was too short. */
int64_t hf__dialer_poll_for(const hf__dialer *dialer, struct pollfd *fds, size_t count);

/* Blocks until an advance is due, for one slice at most. Returns false if stop_fd (-1: none) is readable. */
bool hf__dialer_wait(const hf__dialer *dialer, int stop_fd);

/* Advances and waits until the end. Returns HF_OK or a failure, which is HF_EUNREACHABLE after a stop. */
[[nodiscard]] int hf__dialer_run(hf__dialer *dialer, int stop_fd, hf_error *err);

/* Hands the winner's connection to the store. */
[[nodiscard]] hf__stream *hf__dialer_take(hf__dialer *dialer);

#endif

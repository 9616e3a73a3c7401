/* SPDX-License-Identifier: MIT */
/*
 * Calls to an etcd cluster, from any thread. The channel has one connection at a time, and moves to the URL's next
 * host after an error or a silence. It logs in when needed, and repeats a call until its deadline. So every request
 * must be safe to repeat, and safe to execute late.
 *
 * A login costs the server a password hash, even if the client gives up. So a login outlives the call that began it,
 * and the next call waits for the same reply. Lock order: `setup`, `mutex`, the connection's mutex.
 */
#ifndef HF_ETCD_NET_CHANNEL_H
#define HF_ETCD_NET_CHANNEL_H

#include <stdatomic.h>

#include "base/os/wakeup.h"
#include "base/threads/fair_mutex.h"
#include "stores/etcd/net/grpc.h"
#include "stores/etcd/protocol/config.h"

#define HF__ETCD_METHOD(name) "/etcdserverpb." name

typedef struct hf__etcd_channel {
    const hf__etcd_config *config;
    int64_t                timeout_ms; /* the time for three tries */
    int64_t                try_ms;     /* the time for a call's first try; it doubles with each timeout */
    hf__wakeup             stopped;
    _Atomic int64_t        replied_us;      /* when a call last succeeded */
    _Atomic int64_t        replied_sent_us; /* when that call was sent */
    _Atomic int64_t        slowest_us;      /* the time that the slowest recent call took */
    _Atomic int64_t        latest_us;       /* the time that the last call or greeting took */
    hf__fair_mutex         setup;           /* held while connecting and logging in */
    atomic_size_t          turn;            /* selects the first address of the next connect (net/dial.h) */
    atomic_uint            fruitless;       /* connections since a call last succeeded */
    atomic_int             calls;           /* in progress */

    /* Guarded by `setup`. */
    hf__grpc_stream login;
    int64_t         login_by_us; /* when to give that stream up; 0: no login is pending */
    int64_t         login_ms;    /* the least time for the next login; it doubles with each timeout */

    pthread_mutex_t mutex; /* guards the members below */
    hf__grpc       *grpc;  /* NULL: not connected */
    hf__buffer      token;
    bool            needs_login;
    int64_t         login_us;
} hf__etcd_channel;

/* A series of calls with one deadline. */
typedef struct hf__etcd_call {
    int64_t    deadline_us;
    int64_t    patience_ms;
    size_t     extensions; /* so many more replies each move the deadline to patience_ms from then (contract 25) */
    hf_error  *err;        /* not NULL */
    hf__buffer request;    /* the caller fills it, and each call empties it */
    hf__bytes  reply;      /* valid until the next call */
    hf__buffer reply_buffer;
    bool       in_doubt; /* a request of the series got no definite answer, and may still be executed */
} hf__etcd_call;

/* Does not connect. Call finish after a failure too. */
[[nodiscard]] int hf__etcd_channel_init(hf__etcd_channel *channel, const hf__etcd_config *config, int64_t timeout_ms,
                                        hf_error *err);
void              hf__etcd_channel_finish(hf__etcd_channel *channel);

/* Fails all calls, now and later. */
void hf__etcd_channel_stop(hf__etcd_channel *channel);

/* Returns HF_OK, or a failure as errors.h describes it. */
[[nodiscard]] int hf__etcd_channel_call(hf__etcd_channel *channel, const char *method, hf__etcd_call *call);
void              hf__etcd_call_finish(hf__etcd_call *call);

/* The time that `count` calls in a row take, judged by the last one. */
int64_t hf__etcd_channel_round_trips_ms(hf__etcd_channel *channel, int64_t count);

/* Starts a stream on the current connection without blocking. Returns false if a call must connect or log in first. */
bool hf__etcd_channel_start(hf__etcd_channel *channel, hf__grpc_stream *stream, const char *method, bool unary);

/* Returns whether a login is pending or has succeeded. No other thread may use the channel. */
bool hf__etcd_channel_has_login(const hf__etcd_channel *channel);

/* Sleeps. Returns false as soon as the channel is stopped. */
bool hf__etcd_channel_pause(hf__etcd_channel *channel, int64_t ms);

#endif

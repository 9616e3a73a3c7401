/* SPDX-License-Identifier: MIT */
/*
 * Notifications for waiters. A listener thread reads the client's watch stream. Waiters that watch the same keys share
 * one watch on the server, which would otherwise report each release of a permit once for each of them.
 *
 * A watch starts at the server's current revision. If that is later than the waiter's refusal, the waiter makes one
 * more attempt. Starting in the past would save that attempt, but etcd serves such watches only every 100 ms, and
 * some versions lose their events in a compaction.
 */
#ifndef HF_ETCD_SESSION_WATCHES_H
#define HF_ETCD_SESSION_WATCHES_H

#include "stores/etcd/net/channel.h"
#include "stores/etcd/protocol/queue.h"

typedef struct hf__etcd_watches {
    const hf_store_env *env;
    hf__etcd_channel   *channel;
    pthread_t           listener;

    pthread_mutex_t         mutex; /* guards the members below */
    pthread_cond_t          changed;
    bool                    started, stopping, streaming;
    hf__grpc_stream         stream; /* valid while `streaming`; only the listener ends it */
    struct hf__etcd_watch  *by_key, *by_id;
    struct hf__etcd_waiter *waiters; /* by claim */
    int64_t                 last_id;
} hf__etcd_watches;

void hf__etcd_watches_init(hf__etcd_watches *watches, const hf_store_env *env, hf__etcd_channel *channel);

/* Call after the channel has been stopped. */
void hf__etcd_watches_finish(hf__etcd_watches *watches);

/* Neither blocks. Without memory or a thread for a watch, the waiter relies on its periodic attempts. */
void hf__etcd_watch(hf__etcd_watches *watches, const hf_claim *claim, const hf__etcd_blocker *blocker);
void hf__etcd_unwatch(hf__etcd_watches *watches, const hf_claim *claim);

#endif

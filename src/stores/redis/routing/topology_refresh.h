/* SPDX-License-Identifier: MIT */
/*
 * Asks a Redis cluster for its view of itself: one question at a time, over a connection of its own, to any node that
 * is known, masters and replicas. Where an answer is of no use the next node is asked the next time.
 *
 * Its answers come on the pump's thread, and are taken there. No locks: but for the first question, all is the pump's.
 */
#ifndef HF_REDIS_TOPOLOGY_REFRESH_H
#define HF_REDIS_TOPOLOGY_REFRESH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "stores/redis/connection/multiplexer.h"
#include "stores/redis/protocol/resp.h"
#include "stores/redis/routing/slots.h"

typedef struct hf__topology_refresh {
    hf__redis_config        config; /* the store's, but for what it expects of a server */
    hf__endpoint            endpoint;
    hf__multiplexer        *mux;
    hf__event_loop         *loop;
    hf__event_source       *source;   /* woken by an answer */
    hf__slots               topology; /* the last one */
    const hf__redis_config *seeds;
    size_t                  first_host; /* who is asked first */
    unsigned                failures;   /* in a row */
    hf__command             command;
    char                    text[HF__RESP_SHORT]; /* CLUSTER SLOTS */
    size_t                  len;
    bool                    in_flight;
    atomic_bool             completed;
    redisReply             *reply;
} hf__topology_refresh;

/* On failure nothing is left. */
int  hf__topology_refresh_open(hf__topology_refresh *refresh, const hf__redis_config *config, const hf_store_env *env,
                               hf__event_loop *loop, hf__event_source *source, hf_error *err);
void hf__topology_refresh_close(hf__topology_refresh *refresh);

/* The first question: blocks until deadline_us at most; the view stands then. */
int hf__topology_refresh_now(hf__topology_refresh *refresh, int64_t deadline_us, hf_error *err);

/* Asks; the listener is woken when there is something to take. One at a time. */
void hf__topology_refresh_start(hf__topology_refresh *refresh);

enum hf__topology_result { HF__TOPOLOGY_PENDING = 0, HF__TOPOLOGY_FAILED, HF__TOPOLOGY_UPDATED };

/* What came since: a new view, or that there is none from this node. */
int hf__topology_refresh_poll(hf__topology_refresh *refresh);

/* Another node is to be asked the next time. */
void hf__topology_refresh_rotate(hf__topology_refresh *refresh);

#endif

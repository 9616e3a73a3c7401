/* SPDX-License-Identifier: MIT */
/*
 * Follows the master that the URL's Sentinels name. The client connects to each Sentinel, chooses among their views
 * (vote.h), and writes the result to an endpoint. It also queries Sentinels that are not in the URL, but only while
 * no majority of the configured ones is reachable.
 *
 * Locks: sentinel->mutex is held briefly, may be taken under any other lock, and is never held during moved().
 */
#ifndef HF_REDIS_SENTINEL_H
#define HF_REDIS_SENTINEL_H

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <holdfast/store.h>

#include "stores/net/event_loop.h"
#include "stores/redis/net/endpoint.h"
#include "stores/redis/protocol/config.h"
#include "stores/redis/sentinel/vote.h"

#define HF__SENTINELS_MAX 24

typedef struct hf__sentinel hf__sentinel;

/* Details that a Sentinel reports about the master. */
typedef struct hf__sentinel_info {
    int64_t quorum, replicas, others; /* others: the number of other Sentinels that it knows */
    int64_t down_after_ms;
    char    flags[64]; /* "master", "master,s_down,o_down" */
} hf__sentinel_info;

/* Waits until the Sentinels name a master or all have failed, and keeps `endpoint` up to date from then
 * on. The arguments must outlive the object. A failure leaves nothing to clean up. */
[[nodiscard]] int hf__sentinel_open(hf__sentinel **made, const hf__redis_config *config, hf__event_loop *loop,
                                    hf__endpoint *endpoint, hf_error *err);

/* Registers moved(), which the event loop calls after each change of master. */
void hf__sentinel_follow(hf__sentinel *sentinel, void (*moved)(void *arg, const hf_error *reason), void *arg);
void hf__sentinel_stop(hf__sentinel *sentinel); /* moved() is not called afterwards; NULL is allowed */
void hf__sentinel_free(hf__sentinel *sentinel); /* only when the endpoint is no longer in use; NULL is allowed */

/* A copy of the current state, for the check operation. */
typedef struct hf__sentinel_report {
    size_t            count, configured;
    hf__sentinel_view current;
    hf__sentinel_view views[HF__SENTINELS_MAX];
    hf__sentinel_info info[HF__SENTINELS_MAX];
    char              address[HF__SENTINELS_MAX][300];
    char              reason[HF__SENTINELS_MAX][200];
} hf__sentinel_report;

void hf__sentinel_snapshot(hf__sentinel *sentinel, hf__sentinel_report *report);

/* The endpoint of the Sentinel at this index in the report. */
hf__endpoint *hf__sentinel_endpoint(hf__sentinel *sentinel, size_t which);

#endif

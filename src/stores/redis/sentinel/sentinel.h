/* SPDX-License-Identifier: MIT */
/*
 * The Sentinels of a URL: they tell where the master is, and where it is next. There is a line to each of them
 * (sentinel_line.h); what they say is weighed by sentinel_vote.h, and goes to an hf__at. Sentinels that they know of
 * and the URL does not are asked where no majority of the URL's can be.
 *
 * Locks: sentinel->mutex, for moments, under any other; never while moved() is called.
 */
#ifndef HF_REDIS_SENTINEL_H
#define HF_REDIS_SENTINEL_H

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <holdfast/store.h>

#include "stores/redis/connection/event_loop.h"
#include "stores/redis/net/endpoint.h"
#include "stores/redis/protocol/config.h"
#include "stores/redis/sentinel/vote.h"

#define HF__SENTINELS_MAX 24

typedef struct hf__sentinel hf__sentinel;

/* What one Sentinel says of the master, beside where it is. */
typedef struct hf__sentinel_info {
    int64_t quorum, replicas, others; /* others: Sentinels that it knows of */
    int64_t down_after_ms, failover_timeout_ms;
    char    flags[64]; /* "master", "master,s_down,o_down" */
} hf__sentinel_info;

/* Asks, and waits until deadline_us at most that a master is named. What is given must outlive it; at is told by it
 * from now on. On failure nothing is left. */
int hf__sentinel_open(hf__sentinel **made, const hf__redis_config *config, hf__event_loop *loop, hf__endpoint *endpoint,
                      int64_t deadline_us, hf_error *err);

/* moved() is called for each other master from now on. */
void hf__sentinel_follow(hf__sentinel *sentinel, void (*moved)(void *arg, const hf_error *reason), void *arg);
void hf__sentinel_stop(hf__sentinel *sentinel); /* moved() is called no more. NULL is allowed */
void hf__sentinel_free(hf__sentinel *sentinel); /* when nobody doubts at any more. NULL is allowed */

/* For check: a copy of what is known. */
typedef struct hf__sentinel_report {
    size_t            count, configured;
    hf__sentinel_view current;
    hf__sentinel_view views[HF__SENTINELS_MAX];
    hf__sentinel_info info[HF__SENTINELS_MAX];
    char              address[HF__SENTINELS_MAX][300];
    char              reason[HF__SENTINELS_MAX][200];
} hf__sentinel_report;

void hf__sentinel_snapshot(hf__sentinel *sentinel, hf__sentinel_report *report);

/* Where the Sentinel is that has this place in the report. */
hf__endpoint *hf__sentinel_endpoint(hf__sentinel *sentinel, size_t which);

#endif

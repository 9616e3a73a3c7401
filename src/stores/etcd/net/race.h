/* SPDX-License-Identifier: MIT */
/*
 * Connects to one of several hosts. Each begins a little after the one before, or as soon as that has failed, and the
 * first to answer wins. So a dead host costs little time, and a distant one is not cut short.
 */
#ifndef HF_ETCD_NET_RACE_H
#define HF_ETCD_NET_RACE_H

#include "stores/etcd/net/grpc.h"
#include "stores/etcd/protocol/config.h"

typedef struct hf__etcd_race {
    const hf__etcd_config *config;
    hf__etcd_endpoint      endpoint; /* what all hosts have in common */
    int64_t                until_us; /* as for hf__grpc_open() */
    int64_t                stagger_ms;
    size_t                 turn; /* selects the first host; afterwards it is that of the winner, or of the last host */
} hf__etcd_race;

/* Returns the endpoint of the host whose turn it is. */
hf__etcd_endpoint hf__etcd_endpoint_of(const hf__etcd_config *config, size_t turn, hf__etcd_endpoint common);

/* Like hf__grpc_open(). With several hosts, each has a thread until this returns. */
int hf__etcd_race_run(hf__etcd_race *race, hf__grpc **grpc, hf_error *err);

#endif

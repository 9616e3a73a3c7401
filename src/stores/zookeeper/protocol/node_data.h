/* SPDX-License-Identifier: MIT */
/*
 * The data of a contender's node: key=value lines that describe its claim. Other libraries ignore it. Their own data
 * (Curator: an address; Kazoo: an identifier) is shown unchanged. No I/O.
 */
#ifndef HF_ZOOKEEPER_PROTOCOL_NODE_DATA_H
#define HF_ZOOKEEPER_PROTOCOL_NODE_DATA_H

#include <stddef.h>
#include <stdint.h>

#include <holdfast/store.h>

typedef struct hf__zk_node_data {
    hf_holder holder;
    int64_t   lease_ms; /* 0: unknown */
    int64_t   limit, weight;
} hf__zk_node_data;

#define HF__ZK_NODE_DATA_MAX 2048

/* The data that asks a holder to give up its lock, in Curator's revocable locks. */
#define HF__ZK_REVOKE "__REVOKE__"

/* Formats the data for a claim's node and returns its length. */
size_t hf__zk_node_data_write(const hf_store_env *env, const hf_claim *claim, char text[HF__ZK_NODE_DATA_MAX]);

/* Parses the limit that Kazoo stores in a semaphore's folder. Returns 0 for empty data, and -1 for data that is not
 * a limit. */
int64_t hf__zk_limit_read(const char *text, size_t len);

/* Also accepts other libraries' data. Clamps numbers: none is negative, and lease, limit and weight do not exceed
 * the maximum for a lock. */
void hf__zk_node_data_read(const char *text, size_t len, hf__zk_node_data *note);

#endif

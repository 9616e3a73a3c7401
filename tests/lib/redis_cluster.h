/* SPDX-License-Identifier: MIT */
/*
 * A private Redis cluster on loopback ports: masters that share the slots evenly, and their replicas. When
 * redis_cluster_start() returns, every node reports cluster_state:ok and every replica is in sync.
 *
 * A slot moves in the same steps as with redis-cli, and a test may pause between them. redis_server.h stops,
 * continues and kills single nodes. The nodes die with the thread that started them.
 */
#ifndef HF_TESTS_REDIS_CLUSTER_H
#define HF_TESTS_REDIS_CLUSTER_H

#include "lib/redis_server.h"

#define REDIS_CLUSTER_MAX 12
#define REDIS_CLUSTER_SLOTS 16384

typedef struct redis_cluster redis_cluster;

typedef struct redis_cluster_setup {
    int                masters;         /* 0: three */
    int                replicas;        /* of each; 0: one, < 0: none */
    int                node_timeout_ms; /* 0: 1000 */
    const char        *password;        /* NULL: none */
    const char *const *args;            /* more arguments, ended by NULL */
    bool               tls;             /* each has a port with TLS, too; certificates are in `args` */
} redis_cluster_setup;

redis_cluster *redis_cluster_start(const redis_cluster_setup *setup); /* NULL: the defaults */
void           redis_cluster_end(redis_cluster *c);                   /* NULL is allowed */

/* The masters come first; node masters + i is a replica of node i % masters. */
int           redis_cluster_count(const redis_cluster *c);
redis_server *redis_cluster_node(const redis_cluster *c, int i);
const char   *redis_cluster_hosts(const redis_cluster *c); /* of the first masters: "127.0.0.1:1,127.0.0.1:2" */

int redis_cluster_slot(redis_cluster *c, const char *key, size_t len); /* as the server counts it */

/* Which node serves the slot as master, as the nodes that run see it; -1: they do not agree. Nodes in `silent` (a mask
 * of 1 << i: stopped ones) are not asked. */
int redis_cluster_owner(redis_cluster *c, int slot, unsigned silent);

/* Waits until a node other than `old` serves the slot and the cluster is up. Returns its index, or -1 after wait_ms. */
int redis_cluster_await(redis_cluster *c, int slot, int old, unsigned silent, int64_t wait_ms);

/* Waits until every node reports the cluster as up and all replicas are in sync. False after wait_ms. */
bool redis_cluster_settle(redis_cluster *c, int64_t wait_ms);

/* Continues stopped nodes, restarts dead ones, and waits until the cluster has settled. */
bool redis_cluster_repair(redis_cluster *c, int64_t wait_ms);

/* Starts a manual failover to this replica. */
bool redis_cluster_failover(redis_cluster *c, int replica);

/* ---- moving a slot from one master to another */
void    redis_cluster_move_begin(redis_cluster *c, int slot, int from, int to);
/* Moves at most `most` keys (< 0: all). Returns how many were moved. */
int64_t redis_cluster_move_keys(redis_cluster *c, int slot, int from, int to, int64_t most);
void    redis_cluster_move_end(redis_cluster *c, int slot, int from, int to);
void    redis_cluster_move(redis_cluster *c, int slot, int from, int to); /* all three */

#endif

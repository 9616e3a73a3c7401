/* SPDX-License-Identifier: MIT */
/*
 * What a switch from one master to another is tried on: a master with Sentinels, or a cluster. The same few verbs for
 * both, so that the same run (switches.c) is made over either.
 */
#ifndef HF_TESTS_STORES_REDIS_FAILOVER_TOPOLOGY_H
#define HF_TESTS_STORES_REDIS_FAILOVER_TOPOLOGY_H

#include "lib/redis_cluster.h"
#include "lib/redis_sentinels.h"

/* All names of a run hold this tag, so that in a cluster one master has them all. */
#define TAG "{t}"

typedef struct topology {
    const char      *name;
    /* One of both. */
    redis_sentinels *sentinels;
    redis_cluster   *cluster;
    int              slot; /* of the tag */
    char             url[256];
} topology;

/* "sentinel" or "cluster"; false: no such bed. */
bool topology_start(topology *b, const char *name);
void topology_stop(topology *b);

int           topology_master(topology *b); /* index of the one that has the names now */
redis_server *topology_server(topology *b, int i);

/* Waits until another than `old` has them, and every server that is asked knows it: its index, or -1 after wait_ms. */
int topology_await_promotion(topology *b, int old, int64_t wait_ms);

/* All run again, and are in step. */
bool topology_repair(topology *b, int64_t wait_ms);

#endif

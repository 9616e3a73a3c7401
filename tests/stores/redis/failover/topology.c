/* SPDX-License-Identifier: MIT */
/* A master with Sentinels, or a cluster; see switch_bed.h. */
#include "topology.h"

#include <stdio.h>
#include <string.h>

bool topology_start(topology *b, const char *name)
{
    *b = (topology){.name = name};
    if (strcmp(name, "sentinel") == 0) {
        b->sentinels = redis_sentinels_start(NULL);
        snprintf(b->url, sizeof(b->url), "redis-sentinel://%s/%s", redis_sentinels_hosts(b->sentinels),
                 REDIS_SENTINELS_NAME);
    } else if (strcmp(name, "cluster") == 0) {
        b->cluster = redis_cluster_start(NULL);
        b->slot = redis_cluster_slot(b->cluster, TAG, strlen(TAG));
        snprintf(b->url, sizeof(b->url), "redis-cluster://%s", redis_cluster_hosts(b->cluster));
    }
    return b->url[0] != '\0';
}

void topology_stop(topology *b)
{
    redis_sentinels_end(b->sentinels);
    redis_cluster_end(b->cluster);
}

int topology_master(topology *b)
{
    return b->cluster ? redis_cluster_owner(b->cluster, b->slot, 0) : redis_sentinels_master(b->sentinels);
}

redis_server *topology_server(topology *b, int i)
{
    return b->cluster ? redis_cluster_node(b->cluster, i) : redis_sentinels_data(b->sentinels, i);
}

int topology_await_promotion(topology *b, int old, int64_t wait_ms)
{
    if (b->sentinels)
        return redis_sentinels_await(b->sentinels, old, wait_ms);
    return redis_cluster_await(b->cluster, b->slot, old, 1U << old, wait_ms);
}

bool topology_repair(topology *b, int64_t wait_ms)
{
    return b->cluster ? redis_cluster_mend(b->cluster, wait_ms) : redis_sentinels_mend(b->sentinels, wait_ms);
}

/* SPDX-License-Identifier: MIT */
/* A master with Sentinels, or a cluster. See topology.h. */
#include "topology.h"

#include <stdio.h>
#include <string.h>

#define SENTINELS 3
#define NO_SERVER (-1)

typedef struct detection {
    int down_after_ms, failover_timeout_ms; /* of Sentinels */
    int node_timeout_ms;                    /* of cluster nodes */
} detection;

static const detection fast = {600, 2000, 1000};
static const detection slow = {8000, 20000, 8000}; /* hf_check() warns of 10 s and more */

/* Skips the cluster node `stopped`, which would not reply. */
static void set_detection(topology *t, const detection *times, int stopped)
{
    for (int i = 0; t->sentinels && i < SENTINELS; i++) {
        redis_server *sentinel = redis_sentinels_of(t->sentinels, i);
        if (redis_exited(sentinel))
            continue;
        redis_do(sentinel, "SENTINEL SET %s down-after-milliseconds %d failover-timeout %d", REDIS_SENTINELS_NAME,
                 times->down_after_ms, times->failover_timeout_ms);
        /* By default a Sentinel that stalls for 2 s enters TILT mode and does nothing for 30 s. */
        redis_do(sentinel, "SENTINEL DEBUG TILT-TRIGGER %d", ELECTION_MS);
    }
    for (int i = 0; t->cluster && i < redis_cluster_count(t->cluster); i++)
        if (i != stopped && !redis_exited(topology_server(t, i)))
            redis_do(topology_server(t, i), "CONFIG SET cluster-node-timeout %d", times->node_timeout_ms);
}

bool topology_start(topology *t, const char *kind)
{
    memset(t, 0, sizeof(*t));
    if (strcmp(kind, "sentinel") == 0) {
        t->sentinels = redis_sentinels_start(&(redis_sentinels_setup){.down_after_ms = slow.down_after_ms});
        snprintf(t->url, sizeof(t->url), "redis-sentinel://%s/%s", redis_sentinels_hosts(t->sentinels),
                 REDIS_SENTINELS_NAME);
    } else if (strcmp(kind, "cluster") == 0) {
        t->cluster = redis_cluster_start(NULL);
        t->slot = redis_cluster_slot(t->cluster, TAG, strlen(TAG));
        snprintf(t->url, sizeof(t->url), "redis-cluster://%s", redis_cluster_hosts(t->cluster));
    } else {
        return false;
    }
    set_detection(t, &slow, NO_SERVER);
    return true;
}

void topology_stop(topology *t)
{
    redis_sentinels_end(t->sentinels);
    redis_cluster_end(t->cluster);
}

redis_server *topology_server(topology *t, int index)
{
    return t->cluster ? redis_cluster_node(t->cluster, index) : redis_sentinels_data(t->sentinels, index);
}

int topology_master(topology *t)
{
    return topology_await_switch(t, NO_SERVER);
}

int topology_other_master(topology *t, int master)
{
    for (int i = 0; i < redis_cluster_count(t->cluster); i++)
        if (i != master && redis_reply_contains(topology_server(t, i), "INFO replication", "role:master"))
            return i;
    return NO_SERVER;
}

int topology_replica_of(topology *t, int master)
{
    char line[32];

    snprintf(line, sizeof(line), "master_port:%d\r", redis_port(topology_server(t, master)));
    for (int i = 0; i < redis_cluster_count(t->cluster); i++)
        if (redis_reply_contains(topology_server(t, i), "INFO replication", line))
            return i;
    return NO_SERVER;
}

bool topology_request_failover(topology *t)
{
    if (t->sentinels)
        return redis_sentinels_failover(t->sentinels);
    int replica = topology_replica_of(t, topology_master(t));
    return replica != NO_SERVER && redis_cluster_failover(t->cluster, replica);
}

int topology_await_switch(topology *t, int old)
{
    if (t->sentinels)
        return redis_sentinels_await(t->sentinels, old, ELECTION_MS);
    return redis_cluster_await(t->cluster, t->slot, old, old == NO_SERVER ? 0 : 1U << old, ELECTION_MS);
}

int topology_await_promotion(topology *t, int old)
{
    set_detection(t, &fast, old);
    int master = topology_await_switch(t, old);
    set_detection(t, &slow, old);
    return master;
}

static bool note_entry(const hf_entry *entry, void *found)
{
    (void)entry;
    *(bool *)found = true;
    return true;
}

/* Writes a lock directly to the master, and checks whether the client lists it. */
bool topology_client_uses(topology *t, hf_client *client, int master)
{
    bool found = false;

    redis_do(topology_server(t, master), "HSET " TAG "probe 11111111-2222-4333-8444-555555555555:1 1");
    redis_do(topology_server(t, master), "PEXPIRE " TAG "probe 60000");
    hf_list(client, TAG "probe", note_entry, &found, NULL);
    redis_do(topology_server(t, master), "DEL " TAG "probe");
    return found;
}

bool topology_repair(topology *t)
{
    if (t->cluster) {
        for (int i = 0; i < redis_cluster_count(t->cluster); i++)
            redis_cont(topology_server(t, i));
        set_detection(t, &fast, NO_SERVER); /* the node timeout also sets the pace of gossip */
    }
    bool ok =
        t->cluster ? redis_cluster_repair(t->cluster, ELECTION_MS) : redis_sentinels_repair(t->sentinels, ELECTION_MS);
    set_detection(t, &slow, NO_SERVER);
    return ok;
}

/* SPDX-License-Identifier: MIT */
/*
 * One interface to a master with Sentinels and to a cluster, so that the same test runs on both.
 *
 * The servers detect failures slowly, so a server that stalls on a busy machine causes no failover. Detection is fast
 * only in topology_await_promotion() and topology_repair().
 */
#ifndef HF_TESTS_STORES_REDIS_TOPOLOGY_H
#define HF_TESTS_STORES_REDIS_TOPOLOGY_H

#include <holdfast.h>

#include "lib/redis_cluster.h"
#include "lib/redis_sentinels.h"

/* A hash tag. In a cluster, one master serves all names that contain it. "The master" below is that master. */
#define TAG "{t}"

/* Bounds an election, which the servers repeat after a split vote. */
#define ELECTION_MS 60000

typedef struct topology {
    redis_sentinels *sentinels; /* NULL in a cluster */
    redis_cluster   *cluster;   /* NULL with Sentinels */
    int              slot;      /* of TAG */
    char             url[256];
} topology;

/* `kind` is "sentinel" or "cluster". Returns false for any other kind. */
bool topology_start(topology *t, const char *kind);
void topology_stop(topology *t);

redis_server *topology_server(topology *t, int index);

/* These return a server's index, or -1 if there is no such server. */
int topology_master(topology *t);
int topology_other_master(topology *t, int master); /* cluster only */
int topology_replica_of(topology *t, int master);   /* cluster only */

/* Requests a failover as an operator would. Returns false if the servers are not ready for one. */
bool topology_request_failover(topology *t);

/* Both wait until the servers agree on another master than `old`. They return its index, or -1 after ELECTION_MS. */
int topology_await_switch(topology *t, int old);    /* after a requested failover */
int topology_await_promotion(topology *t, int old); /* after `old` was killed or stopped */

/* Whether the client already sends its commands to this master. */
bool topology_client_uses(topology *t, hf_client *client, int master);

/* Restarts or resumes all servers and waits until the replicas are in sync. Returns false after ELECTION_MS. */
bool topology_repair(topology *t);

#endif

/* SPDX-License-Identifier: MIT */
/* Runs the store contract on a Redis cluster. */
#include <stdio.h>

#include "stores/conformance/suite.h"
#include "stores/redis/topology.h"

extern const hf_store_ops hf__redis_cluster_ops;

int main(void)
{
    topology   servers;
    suite_spec spec = {"redis, cluster", &hf__redis_cluster_ops, servers.url};

    topology_start(&servers, "cluster");
    int failed = suite_run(&spec);
    topology_stop(&servers);
    return failed;
}

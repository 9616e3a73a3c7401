/* SPDX-License-Identifier: MIT */
/*
 * Makes allocations fail in a client of one Redis server, of Sentinels, of a cluster and of Redlock. The argument N
 * tries every Nth allocation. The default is 1.
 */
#include "lib/out_of_memory.h"

#include <stdio.h>
#include <stdlib.h>

#include "lib/apitest.h"
#include "lib/redis_cluster.h"
#include "lib/redis_sentinels.h"
#include "lib/redis_server.h"

#define SERVERS 3

static redis_server *servers[SERVERS];
static char          majority[200];
static long          stride = 1;

/* Keys that have not expired yet would make each listing, and so each sequence of allocations, longer. */
static void clear(void)
{
    for (int i = 0; i < SERVERS; i++)
        redis_do(servers[i], "FLUSHALL");
}

static void one_allocation_fails_on_redis(void **state)
{
    (void)state;
    oom_sweep(redis_url(servers[0]), &(struct oom_options){.row = 1, .stride = stride, .clear = clear});
}

static void several_allocations_fail_on_redis(void **state)
{
    (void)state;
    oom_sweep(redis_url(servers[0]), &(struct oom_options){.row = 8, .stride = stride + 2, .clear = clear});
}

static redis_sentinels *sentinels;

static void clear_master(void)
{
    redis_do(redis_sentinels_data(sentinels, 0), "FLUSHALL");
}

static void one_allocation_fails_with_sentinels(void **state)
{
    char url[200];

    (void)state;
    sentinels = redis_sentinels_start(&(redis_sentinels_setup){.data = 2, .down_after_ms = 30000});
    snprintf(url, sizeof url, "redis-sentinel://%s/%s?replicas=1", redis_sentinels_hosts(sentinels),
             REDIS_SENTINELS_NAME);
    /* Most allocations parse Sentinel replies, which are all alike. So a partial sweep can be sparser here. */
    oom_sweep(url, &(struct oom_options){.row = 1, .stride = stride == 1 ? 1 : 4 * stride, .clear = clear_master});
    redis_sentinels_end(sentinels);
}

static redis_cluster *cluster;

static void clear_cluster(void)
{
    for (int i = 0; i < redis_cluster_count(cluster); i++)
        redis_do(redis_cluster_node(cluster, i), "FLUSHALL");
}

static void one_allocation_fails_in_a_cluster(void **state)
{
    char url[200];

    (void)state;
    cluster = redis_cluster_start(&(redis_cluster_setup){.replicas = -1, .node_timeout_ms = 5000});
    snprintf(url, sizeof url, "redis-cluster://%s", redis_cluster_hosts(cluster));
    oom_sweep(url, &(struct oom_options){.row = 1, .stride = stride == 1 ? 1 : 2 * stride, .clear = clear_cluster});
    redis_cluster_end(cluster);
}

static void one_allocation_fails_on_redlock(void **state)
{
    (void)state;
    oom_sweep(majority, &(struct oom_options){.row = 1, .stride = stride, .majority = true, .clear = clear});
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_allocation_fails_on_redis),       cmocka_unit_test(several_allocations_fail_on_redis),
        cmocka_unit_test(one_allocation_fails_with_sentinels), cmocka_unit_test(one_allocation_fails_in_a_cluster),
        cmocka_unit_test(one_allocation_fails_on_redlock),
    };
    int failed;

    if (argc > 1)
        stride = strtol(argv[1], NULL, 10);
    for (int i = 0; i < SERVERS; i++)
        servers[i] = redis_start(NULL);
    snprintf(majority, sizeof majority, "redlock://%s,%s,%s?durable=yes", redis_upstream(servers[0]),
             redis_upstream(servers[1]), redis_upstream(servers[2]));
    failed = cmocka_run_group_tests_name("redis, out of memory", tests, NULL, NULL);
    for (int i = 0; i < SERVERS; i++)
        redis_end(servers[i]);
    return failed;
}

/* SPDX-License-Identifier: MIT */
/* The link to each server carries only a part of a client's renewals within one server timeout. The argument is the
 * scheme: redis, redis-cluster or redlock. */
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

#include "lib/proxy.h"
#include "lib/redis_cluster.h"
#include "lib/redis_set.h"
#include "stores/redis/helpers.h"

#define SERVERS 3
#define WATCHDOG_MS 18000
#define LOCKS_PER_LINK 2500
#define LOCKS_MAX 40000
#define TAKERS 16

static const char    *scheme;
static redis_cluster *cluster;
static redis_set     *set;
static proxy         *links[SERVERS];
static hf_client     *client;
static hf_lock       *locks[LOCKS_MAX];
static atomic_int     us_per_byte, names, held, refused;

static void throttle(void *arg, int way, const char *bytes, size_t len)
{
    (void)arg;
    (void)bytes;
    if (way == PROXY_UP && atomic_load(&us_per_byte) > 0)
        sleep_us((int64_t)len * atomic_load(&us_per_byte));
}

static void announce_links(void)
{
    char address[32];

    for (int i = 0; i < SERVERS; i++) {
        redis_do(redis_cluster_node(cluster, i), "CONFIG SET cluster-announce-port %d", proxy_port(links[i]));
        snprintf(address, sizeof address, ":%d@", proxy_port(links[i]));
        for (int k = 0; k < SERVERS; k++)
            assert_soon(redis_reply_contains(redis_cluster_node(cluster, k), "CLUSTER NODES", address));
    }
}

static int setup(void **state)
{
    int  count = strcmp(scheme, "redis") == 0 ? 1 : SERVERS;
    char url[200], *end = url + sprintf(url, "%s://", scheme);

    (void)state;
    if (strcmp(scheme, "redis-cluster") == 0)
        cluster = redis_cluster_start(&(redis_cluster_setup){.replicas = -1, .node_timeout_ms = 8000});
    else
        set = redis_set_start(&(redis_set_setup){.count = count});
    for (int i = 0; i < count; i++) {
        links[i] = proxy_start(redis_upstream(cluster != NULL ? redis_cluster_node(cluster, i) : redis_set_of(set, i)));
        proxy_tap(links[i], throttle, NULL);
        proxy_limit_pieces(links[i], 8192);
        end += sprintf(end, "%s127.0.0.1:%d", i > 0 ? "," : "", proxy_port(links[i]));
    }
    if (cluster != NULL)
        announce_links();
    sprintf(end, "%s", strcmp(scheme, "redlock") == 0 ? "?durable=yes" : "");
    held = refused = 0;
    client = must_connect(url, TIMEOUT_MS, WATCHDOG_MS);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    us_per_byte = 0;
    hf_close(client, SOON_MS);
    for (int i = 0; i < held; i++)
        hf_free(locks[i]);
    for (int i = 0; i < SERVERS; i++)
        proxy_end(links[i]);
    redis_cluster_end(cluster);
    redis_set_end(set);
    return 0;
}

static int take_one(void)
{
    char name[32];

    snprintf(name, sizeof name, "order/%d", names++);
    hf_lock *lock = must_mutex(client, name, HF_OPTIONS(.owner = HF_OWNER_HANDLE));
    int      status = hf_acquire(lock, WATCHDOG_MS, NULL, NULL);
    if (status == HF_OK)
        locks[held++] = lock;
    else
        hf_free(lock);
    return status;
}

static void assert_none_lost(void)
{
    int lost = 0;

    for (int i = 0; i < held; i++)
        lost += hf_left(locks[i]) == 0;
    print_message("%s: granted %d, refused %d, lost %d\n", scheme, held, refused, lost);
    assert_int_equal(lost, 0);
}

static void held_locks_are_renewed_in_turns(void **state)
{
    (void)state;
    while (held < LOCKS_PER_LINK * (cluster != NULL ? SERVERS : 1))
        assert_status(HF_OK, take_one());
    us_per_byte = 8;
    sleep_ms(INT64_C(2) * WATCHDOG_MS);
    assert_none_lost();
}

static void *take_many(void *arg)
{
    for (int64_t until_ms = now_ms() + INT64_C(3) * WATCHDOG_MS; now_ms() < until_ms && held < LOCKS_MAX - TAKERS;)
        if (take_one() != HF_OK) {
            refused++;
            sleep_ms(200);
        }
    return arg;
}

static void new_locks_cost_no_held_one(void **state)
{
    pthread_t takers[TAKERS];

    (void)state;
    assert_status(HF_OK, take_one());
    us_per_byte = 40;
    for (int i = 0; i < TAKERS; i++)
        assert_int_equal(pthread_create(&takers[i], NULL, take_many, NULL), 0);
    for (int i = 0; i < TAKERS; i++)
        pthread_join(takers[i], NULL);
    assert_none_lost();
    assert_true(held > 100);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(held_locks_are_renewed_in_turns, setup, teardown),
        cmocka_unit_test_setup_teardown(new_locks_cost_no_held_one, setup, teardown),
    };

    scheme = argc > 1 ? argv[1] : "redis";
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: MIT */
/*
 * A Redis cluster: slot migration, seed nodes, hash tags, Redisson's channels and ACLs. failover/ covers masters
 * that fail. All tests share one cluster.
 */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "stores/redis/helpers.h"
#include "stores/redis/topology.h"

#define LEASE_MS 9000 /* renewals wait while a slot migrates */
#define LOCKS 100

static topology       servers;
static redis_cluster *cluster;

static int start_cluster(void **state)
{
    (void)state;
    topology_start(&servers, "cluster");
    cluster = servers.cluster;
    return 0;
}

static int stop_cluster(void **state)
{
    (void)state;
    topology_stop(&servers);
    return 0;
}

static int settle(void **state)
{
    (void)state;
    assert_true(redis_cluster_settle(cluster, ELECTION_MS));
    return 0;
}

#define cluster_test(f) cmocka_unit_test_setup(f, settle)

static hf_client *open_client(const char *url)
{
    return must_connect(url, 20000, LEASE_MS);
}

/* The nodes may take a moment to agree after a move. */
static int owner_of(const char *name, int *slot)
{
    int owner = -1;

    *slot = redis_cluster_slot(cluster, name, strlen(name));
    for (int64_t until = now_ms() + 15000; owner < 0 && now_ms() < until; sleep_ms(20))
        owner = redis_cluster_owner(cluster, *slot, 0);
    if (owner < 0)
        fail_msg("the nodes do not agree on slot %d", *slot);
    return owner;
}

/* ---- slot migration ---- */

typedef struct batch {
    hf_client *client;
    hf_lock   *locks[LOCKS];
    int        done, failed;
    char       last_error[512];
} batch;

static void batch_done(hf_lock *lock, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    batch *c = arg;

    (void)lock;
    (void)grant;
    c->done++;
    if (status == HF_OK)
        return;
    c->failed++;
    snprintf(c->last_error, sizeof(c->last_error), "%d: %s", status, err->text);
}

/* Creates locks of alternating kinds, all in one slot. */
static void batch_open(batch *c, const char *prefix)
{
    char name[64];

    *c = (batch){.client = open_client(servers.url)};
    for (int i = 0; i < LOCKS; i++) {
        snprintf(name, sizeof(name), TAG "%s%d", prefix, i);
        c->locks[i] = i % 4 == 0   ? must_mutex(c->client, name, NULL)
                      : i % 4 == 1 ? must_mutex(c->client, name, HF_OPTIONS(.fair = true))
                      : i % 4 == 2 ? must_writer(c->client, name, NULL)
                                   : must_semaphore(c->client, name, 1, NULL);
    }
}

static void batch_acquire(batch *c, int64_t wait_ms)
{
    c->done = 0;
    for (int i = 0; i < LOCKS; i++)
        assert_int_equal(hf_acquire_start(c->locks[i], wait_ms, batch_done, c), HF_OK);
}

static void batch_await(batch *c)
{
    struct pollfd fd = {.fd = hf_fd(c->client), .events = POLLIN};
    int64_t       until_us = now_us() + 30 * 1000000;

    while (c->done < LOCKS && now_us() < until_us) {
        poll(&fd, 1, 100);
        hf_dispatch(c->client);
    }
    if (c->done < LOCKS || c->failed > 0)
        fail_msg("%d of %d done, %d failed: %s", c->done, LOCKS, c->failed, c->last_error);
}

static void batch_release(batch *c)
{
    c->done = 0;
    for (int i = 0; i < LOCKS; i++)
        assert_int_equal(hf_release_start(c->locks[i], batch_done, c), HF_OK);
    batch_await(c);
}

static void batch_close(batch *c)
{
    for (int i = 0; i < LOCKS; i++)
        hf_free(c->locks[i]);
    must_close(c->client);
}

static uint64_t renewals(const batch *c)
{
    hf_snapshot stats = {.size = sizeof(stats)};

    hf_stats(c->client, &stats);
    return stats.renewed;
}

static void batch_await_renewal(const batch *c)
{
    uint64_t before = renewals(c);

    assert_soon(renewals(c) >= before + LOCKS);
    for (int i = 0; i < LOCKS; i++)
        assert_true(hf_left(c->locks[i]) > 0);
}

/* The slot migrates three times while its locks are held, renewed and waited for. Then they are handed over. */
static void holders_and_waiters_follow_a_migrating_slot(void **state)
{
    batch       holders, waiters;
    hf_snapshot before = {.size = sizeof(before)}, after = {.size = sizeof(after)};
    int         slot, from = owner_of(TAG, &slot), to = topology_other_master(&servers, from);

    (void)state;
    batch_open(&holders, "n");
    batch_open(&waiters, "n");
    batch_acquire(&holders, 5000);
    batch_await(&holders);
    batch_acquire(&waiters, HF_FOREVER);
    must_reach(holders.client, NULL, LOCKS, LOCKS);
    hf_stats(holders.client, &before);
    redis_cluster_move(cluster, slot, from, to);
    batch_await_renewal(&holders);
    redis_cluster_move(cluster, slot, to, from);
    batch_await_renewal(&holders);
    redis_cluster_move(cluster, slot, from, to);
    hf_stats(holders.client, &after);
    assert_int_equal(after.lost, before.lost);
    assert_true(after.renewed > before.renewed);
    int64_t released_us = now_us();
    batch_release(&holders);
    batch_await(&waiters);
    print_message("%d locks were handed over in %lld ms\n", LOCKS, (long long)(now_us() - released_us) / 1000);
    assert_in_range(now_us() - released_us, 0, 10 * 1000000);
    batch_release(&waiters);
    must_hold(waiters.client, NULL, 0, 0);
    batch_close(&holders);
    batch_close(&waiters);
    redis_cluster_move(cluster, slot, to, from);
}

typedef struct migration {
    int       slot, from, to;
    pthread_t thread;
} migration;

static void *finish_migration(void *arg)
{
    migration *m = arg;

    sleep_ms(700);
    redis_cluster_move_keys(cluster, m->slot, m->from, m->to, -1);
    sleep_ms(100);
    redis_cluster_move_end(cluster, m->slot, m->from, m->to);
    return NULL;
}

/* The source replies ASK and the target replies TRYAGAIN until all keys have migrated. */
static void every_operation_waits_for_a_migration_to_finish(void **state)
{
    hf_client *a = open_client(servers.url), *b = open_client(servers.url);
    hf_lock   *held = must_mutex(a, TAG "held", NULL), *rival = must_mutex(b, TAG "held", NULL);
    hf_lock   *lock = must_mutex(a, TAG "new", NULL), *permits = must_semaphore(a, TAG "permits", 3, NULL);
    migration  m;

    (void)state;
    m.from = owner_of(TAG, &m.slot);
    m.to = topology_other_master(&servers, m.from);
    for (int round = 0; round < 5; round++) {
        must_acquire(held, 5000);
        redis_cluster_move_begin(cluster, m.slot, m.from, m.to);
        redis_cluster_move_keys(cluster, m.slot, m.from, m.to, 1); /* splits the keys between the nodes */
        int64_t begun_us = now_us();
        assert_int_equal(pthread_create(&m.thread, NULL, finish_migration, &m), 0);
        if (round == 0) {
            assert_status(HF_BUSY, hf_acquire(rival, HF_NOWAIT, NULL, NULL));
        } else if (round == 1) {
            must_acquire(lock, 4000);
            must_release(lock);
        } else if (round == 2) {
            assert_status(HF_OK, hf_renew(held, LEASE_MS, NULL));
        } else if (round == 3) {
            assert_int_equal(must_list(b, TAG "held")->held, 1);
        } else {
            must_acquire(permits, 4000);
            must_release(permits);
        }
        assert_in_range(now_us() - begun_us, 300 * 1000, SOON_US);
        pthread_join(m.thread, NULL);
        must_release(held);
        int from = m.from;
        m.from = m.to;
        m.to = from;
    }
    must_hold(a, TAG "held", 0, 0);
    hf_free(held);
    hf_free(rival);
    hf_free(lock);
    hf_free(permits);
    must_close(a);
    must_close(b);
}

/* The acquire fails at its deadline and leaves no claim behind. On a busy machine its last copy may still await a
 * reply then, and the message names that node instead of the migration. */
static void an_acquire_times_out_in_a_stuck_migration(void **state)
{
    hf_client *client = must_connect(servers.url, TIMEOUT_MS, 0);
    hf_lock   *lock = must_mutex(client, TAG "stuck", NULL);
    int        slot, from = owner_of(TAG, &slot), to = topology_other_master(&servers, from);
    hf_error   err = {0};

    (void)state;
    redis_cluster_move_begin(cluster, slot, from, to);
    for (int tries = 0; tries < 5 && strstr(err.text, "cluster") == NULL; tries++) {
        int64_t begun_us = now_us();
        assert_status(HF_EUNREACHABLE, hf_acquire(lock, HF_NOWAIT, NULL, &err));
        assert_in_range(now_us() - begun_us, 500 * 1000, 6000 * 1000);
    }
    if (strstr(err.text, "cluster") == NULL)
        fail_msg("%s", err.text);
    redis_cluster_move_keys(cluster, slot, from, to, -1);
    redis_cluster_move_end(cluster, slot, from, to);
    must_acquire(lock, 5000);
    must_release(lock);
    hf_free(lock);
    must_close(client);
    redis_cluster_move(cluster, slot, to, from);
}

static int64_t connections_so_far(void)
{
    int64_t sum = 0;

    for (int i = 0; i < redis_cluster_count(cluster); i++) {
        redisReply *reply = redis_query(redis_cluster_node(cluster, i), "INFO stats");
        sum += atoll(strchr(strstr(reply->str, "total_connections_received"), ':') + 1);
        freeReplyObject(reply);
    }
    return sum;
}

/* A reply that is late makes the client ask for the topology four times a second. */
static void a_slow_node_causes_few_connections(void **state)
{
    hf_client *client = open_client(servers.url);
    hf_lock   *lock = must_mutex(client, TAG "slow", NULL);
    int        slot, owner = owner_of(TAG, &slot);
    int64_t    before, own;

    (void)state;
    before = connections_so_far();
    own = connections_so_far() - before;
    redis_do(redis_cluster_node(cluster, owner), "CLIENT PAUSE 8000 WRITE");
    must_acquire(lock, 20000);
    assert_in_range(connections_so_far() - before - 2 * own, 0, 20);
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

/* ---- seed nodes and hash tags ---- */

/* One reachable node in the URL is enough, even a replica. */
static void unreachable_seed_nodes_are_skipped(void **state)
{
    redis_server *standalone = redis_start(NULL);
    int           dead_port = closed_port(), replica = topology_replica_of(&servers, topology_master(&servers));
    char          url[512];

    (void)state;
    assert_true(replica >= 0);
    snprintf(url, sizeof(url), "redis-cluster://127.0.0.1:%d,%s", dead_port,
             redis_upstream(redis_cluster_node(cluster, replica)));
    hf_client *client = open_client(url);
    hf_lock   *lock = must_mutex(client, TAG "seeds", NULL);
    must_acquire(lock, 1000);
    must_release(lock);
    hf_free(lock);
    must_close(client);
    snprintf(url, sizeof(url), "redis-cluster://%s", redis_upstream(standalone));
    must_not_connect(url, HF_EREFUSED, "write redis://");
    snprintf(url, sizeof(url), "redis-cluster://127.0.0.1:%d", dead_port);
    must_not_connect(url, HF_EUNREACHABLE, "cannot connect");
    snprintf(url, sizeof(url), "redis-cluster://%s/1", redis_cluster_hosts(cluster));
    must_not_connect(url, HF_EINVALID, "one database");
    redis_end(standalone);
}

static void set_endpoint_type(const char *type)
{
    for (int i = 0; i < redis_cluster_count(cluster); i++)
        redis_do(redis_cluster_node(cluster, i), "CONFIG SET cluster-preferred-endpoint-type %s", type);
}

/* A node that should announce a host name but has none is listed with the endpoint "?". */
static void nodes_with_an_unknown_endpoint_are_reached_by_address(void **state)
{
    static const char *const names[] = {"a", "b", "c"}; /* one on each master */

    (void)state;
    set_endpoint_type("hostname");
    hf_client *client = must_connect(servers.url, TIMEOUT_MS, 0);
    for (int i = 0; i < 3; i++) {
        hf_lock *lock = must_mutex(client, names[i], NULL);
        must_acquire(lock, HF_NOWAIT);
        must_release(lock);
        hf_free(lock);
    }
    must_close(client);
    set_endpoint_type("ip");
}

/* All keys of a lock are in one slot, even if the braces in its name form no valid hash tag. */
static void names_with_braces_work_for_every_kind(void **state)
{
    static const char *const names[] = {"a",    "a{b}c", "{}x", "}{", "{a}{b}", "a{b",
                                        "a}b{", "{",     "}",   "%",  "{}",     "holdfast_name:a"};
    hf_client               *client = open_client(servers.url);

    (void)state;
    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        for (int kind = 0; kind < 5; kind++) {
            hf_lock *lock = kind == 0   ? must_mutex(client, names[i], NULL)
                            : kind == 1 ? must_mutex(client, names[i], HF_OPTIONS(.fair = true))
                            : kind == 2 ? must_writer(client, names[i], NULL)
                            : kind == 3 ? must_reader(client, names[i], NULL)
                                        : must_semaphore(client, names[i], 2, NULL);
            must_acquire(lock, 1000);
            assert_status(HF_OK, hf_renew(lock, LEASE_MS, NULL));
            const seen_claims *seen = must_list(client, NULL);
            assert_int_equal(seen->held, 1);
            assert_string_equal(seen->of[0].name, names[i]);
            must_release(lock);
            hf_free(lock);
        }
    }
    must_close(client);
}

/* ---- Redisson's channels ---- */

#define FOREIGN "11111111-2222-4333-8444-555555555555:1"
#define CHANNEL "redisson_lock__channel:" TAG "shared"

/* Releases a lock as Redisson does, which uses PUBLISH or SPUBLISH depending on its configuration. `from` is the
 * node to publish on, or -1 for the slot's owner. */
static void foreign_release_wakes(const char *publish, int from)
{
    int           slot;
    redis_server *owner = redis_cluster_node(cluster, owner_of(TAG, &slot));
    hf_client    *client = must_connect(servers.url, 5000, 120000);
    hf_lock      *lock = must_mutex(client, TAG "shared", NULL);
    acquirer      waiter;

    redis_do(owner, "HSET %s %s 1", TAG "shared", FOREIGN);
    redis_do(owner, "PEXPIRE %s 120000", TAG "shared");
    acquirer_start(&waiter, lock, 20000, 0);
    assert_soon(redis_int(owner, "EXISTS holdfast_wake:" TAG "shared") == 1);
    sleep_ms(300);
    redis_do(owner, "DEL %s", TAG "shared");
    redis_do(from < 0 ? owner : redis_cluster_node(cluster, from), "%s %s 0", publish, CHANNEL);
    acquirer_join(&waiter);
    assert_status_err(HF_OK, waiter.status, &waiter.err);
    assert_true(waiter.grant.waited_us < 10 * 1000000); /* long before the key would have expired */
    hf_free(lock);
    must_close(client);
}

static void redisson_wakes_a_waiter_by_publish_and_spublish(void **state)
{
    int slot;

    (void)state;
    foreign_release_wakes("SPUBLISH", -1);
    foreign_release_wakes("PUBLISH",
                          topology_other_master(&servers, owner_of(TAG, &slot))); /* the cluster broadcasts it */
}

/* Returns the next message on a subscribed connection, or NULL after a timeout. */
static redisReply *next_message(redisContext *c)
{
    void *reply = NULL;

    return redisGetReply(c, &reply) == REDIS_OK ? reply : NULL;
}

static void a_release_reaches_plain_and_sharded_subscribers(void **state)
{
    static const char *const commands[] = {"SSUBSCRIBE", "SUBSCRIBE"};
    int                      slot, owner = owner_of(TAG, &slot);
    hf_client               *client = open_client(servers.url);
    hf_lock                 *lock = must_mutex(client, TAG "shared", NULL);

    (void)state;
    for (int i = 0; i < 2; i++) {
        char *host = strdup(
            redis_upstream(redis_cluster_node(cluster, i == 0 ? owner : topology_other_master(&servers, owner))));
        char *port = strchr(host, ':');
        *port++ = '\0';
        redisContext *c = redisConnectWithTimeout(host, atoi(port), (struct timeval){.tv_sec = 5});
        assert_int_equal(c->err, 0);
        redisSetTimeout(c, (struct timeval){.tv_sec = 5});
        freeReplyObject(redisCommand(c, "%s %s", commands[i], CHANNEL));
        must_acquire(lock, 5000);
        must_release(lock);
        redisReply *reply = next_message(c);
        if (reply == NULL)
            fail_msg("%s received no message", commands[i]);
        assert_string_equal(reply->element[2]->str, "0");
        freeReplyObject(reply);
        redisFree(c);
        free(host);
    }
    hf_free(lock);
    must_close(client);
}

/* ---- ACL ---- */

static const char *page_path;

/* The documented user may run every command that the client sends to a node. */
static void the_documented_acl_is_sufficient(void **state)
{
    char url[600];
    int  slot, from = owner_of(TAG, &slot), to = topology_other_master(&servers, from);

    (void)state;
    for (int i = 0; i < redis_cluster_count(cluster); i++) {
        run_documented_acl(redis_cluster_node(cluster, i), page_path, "## Permissions");
        run_documented_acl(redis_cluster_node(cluster, i), page_path, "## Cluster");
    }
    snprintf(url, sizeof(url), "redis-cluster://locker:secret@%s", redis_cluster_hosts(cluster));
    hf_client *a = open_client(url), *b = open_client(url);
    hf_lock   *lock = must_mutex(a, TAG "shared", NULL), *other = must_mutex(b, TAG "shared", NULL);
    hf_lock   *writer = must_writer(a, TAG "rw", NULL), *permits = must_semaphore(a, TAG "permits", 2, NULL);
    acquirer   waiter;
    /* A Redisson holder makes the waiter use both SUBSCRIBE and SSUBSCRIBE. */
    redis_do(redis_cluster_node(cluster, from), "HSET %s %s 1", TAG "shared", FOREIGN);
    redis_do(redis_cluster_node(cluster, from), "PEXPIRE %s 500", TAG "shared");
    acquirer_start(&waiter, other, 20000, 0);
    acquirer_join(&waiter);
    assert_status_err(HF_OK, waiter.status, &waiter.err);
    must_acquire(lock, 1000);
    must_acquire(writer, 1000);
    must_acquire(permits, 1000);
    redis_cluster_move(cluster, slot, from, to);
    must_release(lock);
    must_release(writer);
    must_release(permits);
    redis_cluster_move(cluster, slot, to, from);
    must_list(a, NULL);
    for (int i = 0; i < redis_cluster_count(cluster); i++) {
        redisReply *reply = redis_query(redis_cluster_node(cluster, i), "ACL LOG");
        if (reply->elements > 0)
            fail_msg("node %d denied %s", i, reply->element[0]->element[7]->str);
        freeReplyObject(reply);
        redis_do(redis_cluster_node(cluster, i), "ACL DELUSER locker");
    }
    hf_free(lock);
    hf_free(other);
    hf_free(writer);
    hf_free(permits);
    must_close(a);
    must_close(b);
}

int main(int argc, char **argv)
{
    page_path = argc > 1 ? argv[1] : "docs/stores/redis.md";
    const struct CMUnitTest tests[] = {
        cluster_test(names_with_braces_work_for_every_kind),
        cluster_test(unreachable_seed_nodes_are_skipped),
        cluster_test(nodes_with_an_unknown_endpoint_are_reached_by_address),
        cluster_test(holders_and_waiters_follow_a_migrating_slot),
        cluster_test(every_operation_waits_for_a_migration_to_finish),
        cluster_test(an_acquire_times_out_in_a_stuck_migration),
        cluster_test(a_slow_node_causes_few_connections),
        cluster_test(redisson_wakes_a_waiter_by_publish_and_spublish),
        cluster_test(a_release_reaches_plain_and_sharded_subscribers),
        cluster_test(the_documented_acl_is_sufficient),
    };
    return cmocka_run_group_tests(tests, start_cluster, stop_cluster);
}

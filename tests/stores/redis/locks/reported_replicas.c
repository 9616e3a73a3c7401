/* SPDX-License-Identifier: MIT */
/* Without ?replicas=, grants and marks wait for the replicas that the master reports at that moment. */
#include <stdio.h>
#include <string.h>

#include "lib/redis_cluster.h"
#include "stores/redis/helpers.h"

static redis_server *master, *replicas[2];

static int start_servers(void **state)
{
    static const char *const args[] = {"--repl-diskless-sync-delay", "0", NULL};

    (void)state;
    master = redis_start(&(redis_setup){.args = args});
    for (int i = 0; i < 2; i++)
        replicas[i] = redis_start(&(redis_setup){.args = args});
    store_begin(redis_url(master));
    return 0;
}

static int stop_servers(void **state)
{
    (void)state;
    store_end();
    for (int i = 0; i < 2; i++)
        redis_end(replicas[i]);
    redis_end(master);
    return 0;
}

#define server_test(f) cmocka_unit_test_setup_teardown(f, start_servers, stop_servers)

static void follow(redis_server *replica)
{
    redis_do(replica, "REPLICAOF 127.0.0.1 %d", redis_port(master));
}

static void attach(redis_server *replica)
{
    follow(replica);
    assert_within(30000, redis_reply_contains(replica, "INFO replication", "master_link_status:up"));
    assert_within(30000, redis_reaches_replicas(master));
}

static hf_client *open_as(const char *login, const char *query)
{
    char url[200];

    snprintf(url, sizeof url, "redis://%s%s%s", login, redis_upstream(master), query);
    return must_connect(url, 0, 0);
}

/* Acquires without waiting, and releases. */
static int try_lock(hf_client *client, int kind, hf_error *err)
{
    hf_lock *lock = lock_of_kind(client, kind, kind_names[kind], 0);
    int      status = hf_acquire(lock, HF_NOWAIT, NULL, err);

    if (status == HF_OK)
        must_release(lock);
    hf_free(lock);
    return status;
}

static void must_lock(hf_client *client, int kind)
{
    hf_error err;

    assert_status_err(HF_OK, try_lock(client, kind, &err), &err);
}

static void a_master_without_replicas_gets_two_commands_for_a_pair(void **state)
{
    hf_client *client = must_open();

    (void)state;
    must_lock(client, KIND_MUTEX);
    redis_reset_stats(master);
    for (int i = 0; i < 50; i++)
        must_lock(client, KIND_MUTEX);
    assert_int_equal(scripts_run(master), 100);
    assert_int_equal(redis_calls(master, "wait"), 0);
    assert_int_equal(redis_clients(master), 1);
    must_close(client);
}

static void a_replica_that_attaches_later_must_confirm_the_next_grant(void **state)
{
    hf_client *clients[KIND_COUNT], *plain = open_as("", "?layout=plain&replicas-timeout=200ms");
    hf_client *unconfirmed = open_as("", "?replicas=0");

    (void)state;
    for (int kind = 0; kind < KIND_COUNT; kind++)
        clients[kind] = open_as("", "?replicas-timeout=200ms");
    attach(replicas[0]);
    redis_stop(replicas[0]);
    assert_status(HF_ENOQUORUM, try_lock(plain, KIND_MUTEX, NULL));
    for (int kind = 0; kind < KIND_COUNT; kind++) {
        assert_status(HF_ENOQUORUM, try_lock(clients[kind], kind, NULL));
        must_lock(unconfirmed, kind);
        must_close(clients[kind]);
    }
    must_close(plain);
    must_close(unconfirmed);
}

static void a_replica_that_attaches_during_the_work_must_confirm_its_end(void **state)
{
    hf_client *client = must_open(), *other = must_open(), *later = must_open();
    hf_lock   *once, *again, *lock = must_mutex(other, "token", NULL);
    char       token[HF_TOKEN_SIZE];

    (void)state;
    assert_status(HF_OK, hf_once(&once, client, "job", HF_ONCE_OPTIONS(.keep_ms = 600000), NULL, NULL));
    assert_status(HF_OK, hf_once(&again, later, "job", HF_ONCE_OPTIONS(.keep_ms = 600000), NULL, NULL));
    must_acquire(once, SOON_MS);
    must_acquire(lock, SOON_MS);
    attach(replicas[0]);
    redis_stop(replicas[0]);
    assert_status(HF_ENOQUORUM, hf_complete(once, "result", 6, NULL));
    assert_status(HF_ENOQUORUM, hf_acquire(again, HF_NOWAIT, NULL, NULL));
    assert_status(HF_ENOQUORUM, hf_detach(lock, 600000, token, NULL));
    assert_status(HF_ENOQUORUM, hf_renew(lock, 600000, NULL));
    redis_cont(replicas[0]);
    assert_status(HF_DONE, hf_acquire(again, SOON_MS, NULL, NULL));
    assert_int_equal(redis_int(replicas[0], "EXISTS holdfast_mark:{job}"), 1);
    hf_free(once);
    hf_free(again);
    hf_free(lock);
    hf_close(client, SOON_MS);
    hf_close(other, SOON_MS);
    must_close(later);
}

/* The replica has the offset 0, like one that is loading. */
static void the_first_write_of_a_master_is_confirmed(void **state)
{
    (void)state;
    follow(replicas[0]);
    assert_within(30000, redis_reply_contains(master, "INFO replication", "state=online"));
    redis_stop(replicas[0]);
    hf_client *client = must_open();
    assert_status(HF_ENOQUORUM, try_lock(client, KIND_MUTEX, NULL));
    must_close(client);
}

static void a_replica_that_synchronises_stops_no_lock(void **state)
{
    hf_client *client = must_open();

    (void)state;
    redis_do(master, "EVAL %s 0", "for i = 1, 1000 do redis.call('SET', 'data:' .. i, i) end");
    redis_do(master, "CONFIG SET repl-diskless-sync-delay 1000");
    redis_do(replicas[0], "CONFIG SET key-load-delay 100000");
    follow(replicas[0]);
    assert_soon(redis_reply_contains(master, "INFO replication", "state=wait_bgsave"));
    must_lock(client, KIND_MUTEX);
    redis_do(master, "CONFIG SET repl-diskless-sync-delay 0");
    assert_within(30000, redis_reply_contains(master, "INFO replication", "state=online"));
    must_lock(client, KIND_MUTEX);
    must_close(client);
    client = must_open();
    must_lock(client, KIND_MUTEX);
    must_close(client);
}

static void a_replica_that_dies_stops_no_lock(void **state)
{
    acquirer a;

    (void)state;
    attach(replicas[0]);
    attach(replicas[1]);
    hf_client *client = must_open();
    hf_lock   *lock = must_mutex(client, "in flight", NULL);
    must_lock(client, KIND_MUTEX);
    redis_stop(replicas[0]);
    acquirer_start(&a, lock, HF_NOWAIT, 0);
    assert_soon(redis_reply_contains(master, "INFO clients", "blocked_clients:1\r"));
    redis_kill(replicas[0]);
    acquirer_join(&a);
    assert_status_err(HF_OK, a.status, &a.err);
    redis_kill(replicas[1]);
    must_lock(client, KIND_MUTEX);
    hf_free(lock);
    must_close(client);
}

/* The master goes on reporting a silent replica until its repl-timeout. */
static void a_silent_replica_is_left_out_unless_it_is_the_last(void **state)
{
    (void)state;
    attach(replicas[0]);
    attach(replicas[1]);
    hf_client *client = must_open();
    redis_stop(replicas[0]);
    assert_status(HF_ENOQUORUM, try_lock(client, KIND_MUTEX, NULL));
    assert_within(40000, try_lock(client, KIND_MUTEX, NULL) == HF_OK);
    assert_true(redis_reply_contains(master, "INFO replication", "connected_slaves:2"));
    redis_kill(replicas[1]);
    assert_status(HF_ENOQUORUM, try_lock(client, KIND_MUTEX, NULL));
    redis_do(master, "CONFIG SET repl-timeout 2");
    assert_within(30000, try_lock(client, KIND_MUTEX, NULL) == HF_OK);
    must_close(client);
}

static void only_a_master_with_replicas_needs_the_right_to_wait(void **state)
{
    hf_error err;

    (void)state;
    redis_do(master, "ACL SETUSER nowait on >pw ~* &* +@all -wait");
    redis_do(master, "ACL SETUSER noinfo on >pw ~* &* +@all -info -wait");
    hf_client *client = open_as("nowait:pw@", "");
    must_lock(client, KIND_MUTEX);
    attach(replicas[0]);
    assert_status(HF_EREFUSED, try_lock(client, KIND_MUTEX, &err));
    assert_true(strstr(err.text, "+wait") != NULL && strstr(err.text, "replicas=0") != NULL);
    must_close(client);
    client = open_as("noinfo:pw@", "");
    must_lock(client, KIND_MUTEX);
    must_close(client);
}

static void confirmed_grants_follow_a_slot_that_has_moved(void **state)
{
    redis_cluster *cluster = redis_cluster_start(&(redis_cluster_setup){.node_timeout_ms = 30000});
    int            slot = redis_cluster_slot(cluster, "mutex", 5), from = redis_cluster_owner(cluster, slot, 0);
    int            to = (from + 1) % 3;
    char           url[200];

    (void)state;
    snprintf(url, sizeof url, "redis-cluster://%s", redis_cluster_hosts(cluster));
    hf_client *client = must_connect(url, 0, 0);
    hf_lock   *lock = must_mutex(client, "mutex", NULL);
    redis_cluster_move(cluster, slot, from, to);
    must_acquire(lock, HF_NOWAIT);
    assert_int_not_equal(redis_calls(redis_cluster_node(cluster, to), "wait"), 0);
    must_release(lock);
    redis_stop(redis_cluster_node(cluster, 3 + to));
    assert_status(HF_ENOQUORUM, hf_acquire(lock, HF_NOWAIT, NULL, NULL));
    hf_free(lock);
    must_close(client);
    redis_cluster_end(cluster);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        server_test(a_master_without_replicas_gets_two_commands_for_a_pair),
        server_test(a_replica_that_attaches_later_must_confirm_the_next_grant),
        server_test(a_replica_that_attaches_during_the_work_must_confirm_its_end),
        server_test(the_first_write_of_a_master_is_confirmed),
        server_test(a_replica_that_synchronises_stops_no_lock),
        server_test(a_replica_that_dies_stops_no_lock),
        server_test(a_silent_replica_is_left_out_unless_it_is_the_last),
        server_test(only_a_master_with_replicas_needs_the_right_to_wait),
        cmocka_unit_test(confirmed_grants_follow_a_slot_that_has_moved),
    };

    return cmocka_run_group_tests_name("redis, reported replicas", tests, NULL, NULL);
}

/* SPDX-License-Identifier: MIT */
/* Without ?replicas=, grants and marks wait for the replicas that the master reports at that moment. */
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "lib/proxy.h"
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

static void a_loading_replica_stops_locks_only_if_it_is_alone(void **state)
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
    assert_status(HF_ENOQUORUM, try_lock(client, KIND_MUTEX, NULL)); /* it may have loaded its copy by now */
    follow(replicas[1]);
    assert_within(30000, try_lock(client, KIND_MUTEX, NULL) == HF_OK);
    must_close(client);
    client = open_as("", "?replicas-timeout=60s&server-timeout=90s");
    int64_t begun_ms = now_ms();
    must_lock(client, KIND_MUTEX);
    assert_true(now_ms() - begun_ms < SOON_MS);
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
    must_lock(client, KIND_MUTEX);
    redis_stop(replicas[0]);
    must_lock(client, KIND_MUTEX);
    int64_t begun_ms = now_ms();
    for (int i = 0; i < 50; i++) /* 50 timeouts would take 50 s */
        must_lock(client, KIND_MUTEX);
    assert_true(now_ms() - begun_ms < SOON_MS);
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
    hf_client *client = open_as("nowait:pw@", "");
    must_lock(client, KIND_MUTEX);
    attach(replicas[0]);
    assert_status(HF_EREFUSED, try_lock(client, KIND_MUTEX, &err));
    assert_true(strstr(err.text, "+wait") != NULL && strstr(err.text, "replicas=0") != NULL);
    must_close(client);
}

/* The second replica is 300 ms away, so a grant that has waited for it is there, and no other can be. */
static void a_replica_that_has_caught_up_must_confirm_again(void **state)
{
    proxy *link = proxy_start(redis_upstream(master));

    (void)state;
    attach(replicas[0]);
    redis_do(replicas[1], "REPLICAOF 127.0.0.1 %d", proxy_port(link));
    assert_within(30000, redis_reply_contains(replicas[1], "INFO replication", "master_link_status:up"));
    hf_client *client = open_as("", "?replicas-timeout=2s&server-timeout=10s");
    hf_lock   *lock = must_mutex(client, "far", NULL);
    redis_stop(replicas[1]);
    must_lock(client, KIND_MUTEX);
    redis_cont(replicas[1]);
    redis_do(master, "SET written 1");
    assert_int_equal(redis_int(master, "WAIT 2 30000"), 2);
    proxy_add(link, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_DELAY, .delay_ms = 300});
    must_acquire(lock, HF_NOWAIT);
    assert_int_equal(redis_int(replicas[1], "EXISTS far"), 1);
    hf_free(lock);
    must_close(client);
    proxy_end(link);
}

/* The tool announces no port, and acknowledges all writes in advance. */
static void a_tool_that_copies_the_data_does_not_confirm_for_a_replica(void **state)
{
    static const char  sync[] = "PSYNC ? -1\r\n", ack[] = "REPLCONF ACK 999999999\r\n";
    struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons((uint16_t)redis_port(master)), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    int      tool = socket(AF_INET, SOCK_STREAM, 0);
    hf_error err;

    (void)state;
    attach(replicas[0]);
    assert_int_equal(connect(tool, (struct sockaddr *)&address, sizeof address), 0);
    assert_true(write(tool, sync, strlen(sync)) > 0);
    assert_within(30000, redis_reply_contains(master, "INFO replication", "port=0,state=online"));
    hf_client *client = must_open();
    must_lock(client, KIND_MUTEX);
    assert_true(write(tool, ack, strlen(ack)) > 0);
    assert_soon(redis_reply_contains(master, "INFO replication", "offset=999999999"));
    redis_stop(replicas[0]);
    for (int i = 0; i < 2; i++) {
        assert_status(HF_ENOQUORUM, try_lock(client, KIND_MUTEX, &err));
        assert_true(strstr(err.text, "1 of 2 replicas") != NULL && strstr(err.text, "tool") != NULL);
    }
    must_close(client);
    close(tool);
}

static void must_notice_a_replica(hf_client *client)
{
    must_lock(client, KIND_MUTEX);
    attach(replicas[0]);
    must_lock(client, KIND_MUTEX);
    redis_stop(replicas[0]);
    assert_status(HF_ENOQUORUM, try_lock(client, KIND_MUTEX, NULL));
    must_close(client);
}

static void a_user_without_info_waits_for_a_replica_or_is_refused(void **state)
{
    hf_error err;

    (void)state;
    redis_do(master, "ACL SETUSER app on >pw ~* &* +@all -@dangerous");
    redis_do(master, "ACL SETUSER blind on >pw ~* &* +@all -@dangerous -memory");
    hf_client *client = open_as("blind:pw@", "?accept-unsafe=yes");
    assert_status(HF_EREFUSED, try_lock(client, KIND_MUTEX, &err));
    assert_true(strstr(err.text, "+info") != NULL && strstr(err.text, "replicas=0") != NULL);
    must_close(client);
    client = open_as("blind:pw@", "?accept-unsafe=yes&replicas=0");
    must_lock(client, KIND_MUTEX);
    must_close(client);
    must_notice_a_replica(open_as("app:pw@", "?accept-unsafe=yes"));
    redis_kill(replicas[0]);
    client = open_as("app:pw@", "?accept-unsafe=yes");
    assert_status(HF_ENOQUORUM, try_lock(client, KIND_MUTEX, &err));
    assert_non_null(strstr(err.text, "+info"));
    must_close(client);
}

/* A script asks for the right to a bare INFO, and the client names a section. */
static void a_server_that_hides_info_from_scripts_is_asked_outside_them(void **state)
{
    (void)state;
    redis_do(master, "ACL SETUSER app on >pw ~* &* +@all -info +info|server +info|memory +info|replication");
    must_notice_a_replica(open_as("app:pw@", ""));
}

enum { CROWD = 200 };

static void start_crowd(hf_client *client, acquirer crowd[CROWD], int64_t wait_ms)
{
    char name[32];

    for (int i = 0; i < CROWD; i++) {
        snprintf(name, sizeof name, "order:%d", i);
        acquirer_start(&crowd[i], must_mutex(client, name, NULL), wait_ms, 0);
    }
}

static void end_crowd(acquirer crowd[CROWD], const char *cause)
{
    for (int i = 0; i < CROWD; i++) {
        acquirer_join(&crowd[i]);
        if (cause == NULL ? crowd[i].status != HF_OK : strstr(crowd[i].err.text, cause) == NULL)
            fail_msg("%s: %s", hf_status_name(crowd[i].status), crowd[i].err.text);
        hf_free(crowd[i].lock);
    }
}

static hf_snapshot snapshot_of(hf_client *client)
{
    hf_snapshot snapshot = {.size = sizeof snapshot};

    assert_status(HF_OK, hf_stats(client, &snapshot));
    return snapshot;
}

static void a_crowd_shares_its_waits_and_says_what_it_waits_for(void **state)
{
    static acquirer crowd[CROWD];
    hf_error        err;

    (void)state;
    attach(replicas[0]);
    hf_client *client = open_as("", "?replicas-timeout=60s&server-timeout=90s");
    must_lock(client, KIND_MUTEX);
    redis_stop(replicas[0]);
    redis_reset_stats(master);
    start_crowd(client, crowd, SOON_MS);
    assert_soon(snapshot_of(client).waiting == CROWD && snapshot_of(client).unconfirmed > 0);
    assert_soon(hf_wait_status(crowd[CROWD - 1].lock, &err) == HF_ENOQUORUM);
    assert_non_null(strstr(err.text, "replicas"));
    assert_int_equal(snapshot_of(client).unanswered, 0);
    redis_cont(replicas[0]);
    end_crowd(crowd, NULL);
    assert_in_range(redis_calls(master, "wait"), 1, CROWD - 40);
    assert_int_equal(snapshot_of(client).unconfirmed, 0);
    must_close(client);
}

static void each_failure_in_a_crowd_names_the_replicas(void **state)
{
    static acquirer crowd[CROWD];

    (void)state;
    attach(replicas[0]);
    hf_client *client = open_as("", "?replicas-timeout=3s&server-timeout=6s");
    redis_stop(replicas[0]);
    start_crowd(client, crowd, HF_NOWAIT);
    end_crowd(crowd, "replicas");
    must_reach(client, NULL, 0, 0);
    must_close(client);
}

static void a_set_and_its_renewal_are_confirmed(void **state)
{
    (void)state;
    attach(replicas[0]);
    hf_client *client = must_open();
    hf_lock   *members[] = {must_mutex(client, "a", NULL), must_mutex(client, "b", NULL)}, *all;
    assert_status(HF_OK, hf_all(&all, members, 2, NULL, NULL));
    must_acquire(all, SOON_MS);
    assert_int_equal(redis_int(replicas[0], "EXISTS a b"), 2);
    assert_status(HF_OK, hf_renew(all, 600000, NULL));
    assert_true(redis_pttl(replicas[0], "a") > 500000 && redis_pttl(replicas[0], "b") > 500000);
    redis_stop(replicas[0]);
    assert_status(HF_ENOQUORUM, hf_renew(all, 900000, NULL));
    must_release(all);
    assert_status(HF_ENOQUORUM, hf_acquire(all, HF_NOWAIT, NULL, NULL));
    must_reach(client, NULL, 0, 0);
    hf_free(all);
    hf_free(members[0]);
    hf_free(members[1]);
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
        server_test(a_loading_replica_stops_locks_only_if_it_is_alone),
        server_test(a_replica_that_dies_stops_no_lock),
        server_test(a_silent_replica_is_left_out_unless_it_is_the_last),
        server_test(only_a_master_with_replicas_needs_the_right_to_wait),
        server_test(a_replica_that_has_caught_up_must_confirm_again),
        server_test(a_tool_that_copies_the_data_does_not_confirm_for_a_replica),
        server_test(a_user_without_info_waits_for_a_replica_or_is_refused),
        server_test(a_server_that_hides_info_from_scripts_is_asked_outside_them),
        server_test(a_crowd_shares_its_waits_and_says_what_it_waits_for),
        server_test(each_failure_in_a_crowd_names_the_replicas),
        server_test(a_set_and_its_renewal_are_confirmed),
        cmocka_unit_test(confirmed_grants_follow_a_slot_that_has_moved),
    };

    return cmocka_run_group_tests_name("redis, reported replicas", tests, NULL, NULL);
}

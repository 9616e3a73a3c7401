/* SPDX-License-Identifier: MIT */
/*
 * Clients that are connected to a follower of an ensemble.
 *
 * The leader knows of a session only what the followers report every half tick. If a follower is cut off right after
 * a reply, the leader's last heartbeat may be a much older ping. The grant must still end before the leader expires
 * the session.
 */
#include <dlfcn.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "fixture.h"

/* Each case relies on the roles that it finds, so a server that is frozen or starved must not cause an election. */
#define NO_ELECTIONS "syncLimit=1000\n"
#define TICK_MS 300
#define SESSION "session=7s"
#define PING_MS (7000 / 3)

static zk_server servers[ZK_ENSEMBLE_SIZE];

static bool has_mode(int index, const char *mode)
{
    char reply[2048];

    return zk_server_query(&servers[index], "srvr", reply, sizeof reply) && strstr(reply, mode) != NULL;
}

/* Waits for the end of an election, if there is one. */
static int find_server(const char *mode)
{
    int i = 0;

    assert_eventually(has_mode(++i % ZK_ENSEMBLE_SIZE, mode));
    return i % ZK_ENSEMBLE_SIZE;
}

static void a_grant_ends_in_time_when_its_follower_is_cut_off(void **state)
{
    (void)state;
    int        leader = find_server("Mode: leader"), follower = find_server("Mode: follower");
    hf_client *other, *client;
    hf_lock   *lock, *second;
    acquirer   a = {0};
    int64_t    valid_us = 0, at_us;

    assert_eventually(zk_server_stat(&servers[leader], "zk_synced_followers") == 2);
    other = open_at(servers[leader].port, "", 0, 0);
    second = must_mutex(other, "cut-off", NULL);
    must_acquire(second, 20000); /* creates the folders */
    must_release(second);
    client = open_at(servers[follower].port, SESSION, 0, 0);
    lock = must_mutex(client, "cut-off", NULL);
    sleep_ms(PING_MS - 70); /* stay idle until just before the first ping */
    must_acquire(lock, HF_NOWAIT);
    zk_server_freeze(&servers[follower]);
    acquirer_start(&a, second, 60000, 0);
    for (at_us = now_us(); hf_left(lock) > 0; at_us = now_us()) {
        valid_us = at_us;
        sleep_us(500);
    }
    acquirer_join(&a);
    zk_server_thaw(&servers[follower]);
    assert_int_equal(a.status, HF_OK);
    assert_true(a.entered_us > valid_us);
    hf_release(lock, NULL);
    hf_free(lock);
    hf_free(second);
    close_client(client);
    close_client(other);
}

/* The followers may have elected another leader, and this one would not know yet. It still answers reads and syncs. */
static void a_leader_without_a_majority_confirms_nothing(void **state)
{
    (void)state;
    int        leader = find_server("Mode: leader"), renewed;
    hf_client *client;
    hf_lock   *lock;

    assert_eventually(zk_server_stat(&servers[leader], "zk_synced_followers") == 2);
    client = open_at(servers[leader].port, "", 0, SHORT_TIMEOUT_MS);
    lock = must_mutex(client, "deposed", NULL);
    must_acquire(lock, 20000);
    for (int i = 1; i < ZK_ENSEMBLE_SIZE; i++)
        zk_server_freeze(&servers[(leader + i) % ZK_ENSEMBLE_SIZE]);
    sleep_ms(100); /* a process stops a moment after the signal */
    renewed = hf_renew(lock, 0, NULL);
    for (int i = 1; i < ZK_ENSEMBLE_SIZE; i++)
        zk_server_thaw(&servers[(leader + i) % ZK_ENSEMBLE_SIZE]);
    assert_status(HF_EUNREACHABLE, renewed);
    hf_free(lock);
    close_client(client);
}

/* The holder's session is closed from outside, and it acquires again at once through a follower that may lag. It
 * must then hold the only node, and that node must belong to its new session. */
static void a_new_session_creates_its_own_node(void **state)
{
    (void)state;
    int        leader = find_server("Mode: leader"), follower = find_server("Mode: follower");
    hf_client *client = open_at(servers[follower].port, "session=20s", 0, 0);
    hf_lock   *lock = must_mutex(client, "again", NULL);
    zhandle_t *inspector = raw_open(servers[leader].port, 20000, NULL);
    char       node[300];
    int64_t    czxid, earlier = 0;

    assert_non_null(inspector);
    for (int i = 0; i < 20; i++) {
        hf_grant grant = must_acquire(lock, 20000);
        /* The leader may apply the create a moment later than the follower. */
        assert_eventually(raw_count(inspector, folder_of("again"), node, sizeof node) == 1);
        assert_int_equal(raw_owner(inspector, node, &czxid), raw_session_of(client));
        assert_int_equal(czxid, grant.fence);
        assert_true(raw_session_of(client) != earlier);
        earlier = raw_session_of(client);
        assert_true(raw_expire(client, servers[leader].port));
        hf_release(lock, NULL);
    }
    zookeeper_close(inspector);
    hf_free(lock);
    close_client(client);
}

static void *thaw_soon(void *frozen)
{
    sleep_ms(20);
    zk_server_thaw(frozen);
    return NULL;
}

/* The follower is frozen while the mark changes. When it resumes, its client's attempt is already waiting there. */
static void a_lagging_follower_shows_no_stale_mark(void **state)
{
    (void)state;
    int        leader = find_server("Mode: leader"), follower = find_server("Mode: follower");
    hf_client *ahead, *behind;
    pthread_t  thread;
    char       name[32];

    assert_eventually(zk_server_stat(&servers[leader], "zk_synced_followers") == 2);
    ahead = open_at(servers[leader].port, "", 0, 0);
    behind = open_at(servers[follower].port, "", 0, 0);
    for (int i = 0; i < 6; i++) {
        bool forgets = i % 2 == 1;
        snprintf(name, sizeof name, "lagging-%d", i / 2);
        zk_server_freeze(&servers[follower]);
        assert_status(HF_OK, forgets ? forget_mark(ahead, name, NULL) : run_once(ahead, name, NULL));
        assert_int_equal(pthread_create(&thread, NULL, thaw_soon, &servers[follower]), 0);
        assert_status(forgets ? HF_OK : HF_DONE, run_once(behind, name, NULL));
        pthread_join(thread, NULL);
    }
    close_client(ahead);
    close_client(behind);
}

/* This needs the ensemble, whose servers remove empty containers. */
static void once_leaves_no_folder_even_in_the_kazoo_layout(void **state)
{
    (void)state;
    int        port = servers[find_server("Mode: leader")].port;
    hf_client *client = open_at(port, "layout=kazoo", 0, 0);
    zhandle_t *inspector = raw_open(port, 20000, NULL);

    for (int i = 0; i < 2; i++) {
        assert_status(i == 0 ? HF_OK : HF_DONE, run_once(client, "tidy", NULL));
        assert_eventually(zoo_exists(inspector, folder_of("tidy"), 0, NULL) == ZNONODE);
    }
    zookeeper_close(inspector);
    close_client(client);
}

/* Replaces the resolver: "ensemble.test" has three addresses. */
__attribute__((visibility("default"))) int getaddrinfo(const char *node, const char *service,
                                                       const struct addrinfo *hints, struct addrinfo **found)
{
    static const char *const addresses[] = {"127.0.0.1", "127.0.0.2", "127.0.0.3"};
    int (*real)(const char *, const char *, const struct addrinfo *, struct addrinfo **);
    int result = 0;

    *(void **)&real = dlsym(RTLD_NEXT, "getaddrinfo");
    if (node == NULL || strcmp(node, "ensemble.test") != 0)
        return real(node, service, hints, found);
    for (int i = 0; i < 3 && result == 0; i++) {
        result = real(addresses[i], service, hints, found);
        while (result == 0 && *found != NULL)
            found = &(*found)->ai_next;
    }
    return result;
}

static bool find_hosts(const hf_finding *finding, void *arg)
{
    *(bool *)arg = *(bool *)arg || strcmp(finding->topic, "hosts") == 0;
    return true;
}

static bool check_warns_of_hosts(const char *host)
{
    hf_client *client;
    hf_error   err;
    char       url[200];
    bool       warned = false;

    snprintf(url, sizeof url, "zookeeper://%s:%d/", host, servers[0].port);
    assert_status_err(HF_OK, hf_open(&client, url, PATIENT_CLIENT, &err), &err);
    assert_status(HF_OK, hf_check(client, find_hosts, &warned, NULL));
    close_client(client);
    return warned;
}

static void check_accepts_one_host_name_for_all_servers(void **state)
{
    (void)state;
    closed_port("127.0.0.2", servers[0].port);
    closed_port("127.0.0.3", servers[0].port);
    assert_true(check_warns_of_hosts("127.0.0.1"));
    assert_false(check_warns_of_hosts("ensemble.test"));
}

static int setup(void **state)
{
    char here[3000], dir[3100];

    (void)state;
    zoo_set_debug_level(0);
    if (getcwd(here, sizeof here) == NULL)
        return -1;
    snprintf(dir, sizeof dir, "%s/follower-ensemble", here);
    return zk_ensemble_start(servers, dir, TICK_MS, NO_ELECTIONS) ? 0 : -1;
}

static int teardown(void **state)
{
    (void)state;
    for (int i = 0; i < ZK_ENSEMBLE_SIZE; i++)
        zk_server_stop(&servers[i]);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(check_accepts_one_host_name_for_all_servers),
        cmocka_unit_test(a_new_session_creates_its_own_node),
        cmocka_unit_test(once_leaves_no_folder_even_in_the_kazoo_layout),
        cmocka_unit_test(a_lagging_follower_shows_no_stale_mark),
        cmocka_unit_test(a_grant_ends_in_time_when_its_follower_is_cut_off),
        cmocka_unit_test(a_leader_without_a_majority_confirms_nothing),
    };

    return cmocka_run_group_tests(tests, setup, teardown);
}

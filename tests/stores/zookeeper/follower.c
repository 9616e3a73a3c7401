/* SPDX-License-Identifier: MIT */
/*
 * A client whose server is cut off from the others right after it has passed an answer on. The leader knows of a
 * session only what the followers tell it each half tick, so it may have heard of this one for the last time when the
 * client pinged, well before that answer. What the client relies upon must end before the leader ends the session.
 */
#include <dlfcn.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "main.h"

#define TICK_MS 100
#define SESSION "session=5000"
#define PING_MS (5000 / 3)

static zk_server servers[ZK_ENSEMBLE_MOST];

static int find(const char *mode)
{
    char answer[2048];

    for (int i = 0; i < ZK_ENSEMBLE_MOST; i++)
        if (zk_server_ask(&servers[i], "srvr", answer, sizeof answer) && strstr(answer, mode) != NULL)
            return i;
    return -1;
}

static void a_follower_is_cut_off_after_its_answer(void **state)
{
    (void)state;
    int        leader = find("Mode: leader"), follower = find("Mode: follower");
    hf_client *other, *client;
    hf_lock   *lock, *second;
    acquirer   a = {0};
    int64_t    relied_us = 0, at_us;

    assert_true(leader >= 0 && follower >= 0);
    for (int i = 0; i < 100 && zk_server_figure(&servers[leader], "zk_synced_followers") != 2; i++)
        sleep_ms(100);
    other = open_at(servers[leader].port, SESSION, 0, 5000);
    second = must_mutex(other, "cut-off", NULL);
    must_acquire(second, 5000); /* the folders are there */
    must_release(second);
    client = open_at(servers[follower].port, SESSION, 0, 500);
    lock = must_mutex(client, "cut-off", NULL);
    sleep_ms(PING_MS - 70); /* it says nothing meanwhile */
    must_acquire(lock, HF_NOWAIT);
    zk_server_freeze(&servers[follower]);
    acquirer_start(&a, second, 20000, 0);
    for (at_us = now_us(); hf_left(lock) > 0; at_us = now_us()) {
        relied_us = at_us;
        sleep_us(500);
    }
    acquirer_join(&a);
    zk_server_thaw(&servers[follower]);
    assert_int_equal(a.status, HF_OK);
    assert_true(a.entered_us > relied_us);
    hf_release(lock, NULL);
    hf_free(lock);
    hf_free(second);
    must_close(client);
    must_close(other);
}

/* Z2, B75a: its session is ended by force while it holds, and it takes the name again at once, by a follower that may
 * be late to hear of that. What it has then is a node of the session that it has now, and the only one. */
static void b75a_a_new_session_holds_by_its_own_node(void **state)
{
    (void)state;
    int        leader = find("Mode: leader"), follower = find("Mode: follower");
    hf_client *client = open_at(servers[follower].port, "session=20000", 0, 10000);
    hf_lock   *lock = must_mutex(client, "again", NULL);
    zhandle_t *looks = raw_open(servers[leader].port, 20000, NULL);
    char       node[300];
    int64_t    czxid, earlier = 0;

    assert_non_null(looks);
    for (int i = 0; i < 20; i++) {
        hf_grant grant = must_acquire(lock, 20000);
        assert_true(raw_comes_to(looks, folder_of("again"), 1)); /* the leader may see it a moment later than we */
        assert_int_equal(raw_count(looks, folder_of("again"), node, sizeof node), 1);
        assert_int_equal(raw_owner(looks, node, &czxid), raw_session_of(client));
        assert_int_equal(czxid, grant.fence);
        assert_true(raw_session_of(client) != earlier);
        earlier = raw_session_of(client);
        assert_true(raw_expire(client, servers[leader].port));
        hf_release(lock, NULL);
    }
    zookeeper_close(looks);
    hf_free(lock);
    must_close(client);
}

/* The resolver of this test: "ensemble.test" has the addresses of three servers. */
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

static bool is_told_to_name_all(const char *host)
{
    hf_client *client;
    hf_error   err;
    char       url[200];
    bool       told = false;

    snprintf(url, sizeof url, "zookeeper://%s:%d/", host, servers[0].port);
    assert_status_err(HF_OK, hf_open(&client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = 10000), &err), &err);
    assert_status(HF_OK, hf_check(client, find_hosts, &told, NULL));
    must_close(client);
    return told;
}

static void one_name_may_lead_to_all_servers(void **state)
{
    (void)state;
    assert_true(is_told_to_name_all("127.0.0.1"));
    assert_false(is_told_to_name_all("ensemble.test"));
}

static int begin(void **state)
{
    char here[3000], dir[3100];

    (void)state;
    zoo_set_debug_level(0);
    if (getcwd(here, sizeof here) == NULL)
        return -1;
    snprintf(dir, sizeof dir, "%s/follower-ensemble", here);
    return zk_ensemble_start(servers, dir, TICK_MS) ? 0 : -1;
}

static int end(void **state)
{
    (void)state;
    for (int i = 0; i < ZK_ENSEMBLE_MOST; i++)
        zk_server_stop(&servers[i]);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(one_name_may_lead_to_all_servers),
        cmocka_unit_test(b75a_a_new_session_holds_by_its_own_node),
        cmocka_unit_test(a_follower_is_cut_off_after_its_answer),
    };

    return cmocka_run_group_tests(tests, begin, end);
}

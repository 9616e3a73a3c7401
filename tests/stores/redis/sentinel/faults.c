/* SPDX-License-Identifier: MIT */
/* Sentinels that are down, stale, wrong or protected by an ACL. failover/ covers the failover itself. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "stores/redis/helpers.h"
#include "stores/redis/topology.h"

#define LEASE_MS 3000

static topology         servers;
static redis_sentinels *sentinels;
static const char      *page_path;

static int start_servers(void **state)
{
    (void)state;
    topology_start(&servers, "sentinel");
    sentinels = servers.sentinels;
    return 0;
}

static int stop_servers(void **state)
{
    (void)state;
    topology_stop(&servers);
    return 0;
}

static int repair(void **state)
{
    (void)state;
    assert_true(topology_repair(&servers));
    redis_do(topology_server(&servers, topology_master(&servers)), "FLUSHALL");
    return 0;
}

#define sentinel_test(f) cmocka_unit_test_setup(f, repair)

static hf_client *open_client(void)
{
    return must_connect(servers.url, TIMEOUT_MS, LEASE_MS);
}

/* Waits until the failover is over and the client has followed it. Returns the new master's index. */
static int must_follow_failover(hf_client *client, int old)
{
    int master = topology_await_switch(&servers, old);

    if (master < 0)
        fail_msg("the Sentinels promoted no replica");
    assert_soon(topology_client_uses(&servers, client, master));
    return master;
}

static void locks_work_while_all_sentinels_are_down(void **state)
{
    hf_client *client = open_client();
    hf_lock   *held = must_mutex(client, "held", NULL), *lock = must_mutex(client, "goes-on", NULL);

    (void)state;
    must_acquire(held, 1000);
    for (int i = 0; i < 3; i++)
        redis_kill(redis_sentinels_of(sentinels, i));
    sleep_ms(LEASE_MS + 500);
    assert_true(hf_left(held) > 0);
    must_acquire(lock, 1000);
    must_release(lock);
    redis_do(redis_sentinels_data(sentinels, 0), "PING");
    must_not_connect(servers.url, HF_EUNREACHABLE, "name no master for holdfast");
    must_release(held);
    hf_free(held);
    hf_free(lock);
    must_close(client);
}

/* The first Sentinel in the URL misses a failover, and restarts with its old configuration. */
static void a_stale_sentinel_misleads_no_client(void **state)
{
    int           old = redis_sentinels_master(sentinels);
    redis_server *stale = redis_sentinels_of(sentinels, 0);
    hf_client    *client = open_client();

    (void)state;
    redis_kill(stale);
    assert_soon(
        redis_reply_contains(redis_sentinels_of(sentinels, 1), "SENTINEL FAILOVER " REDIS_SENTINELS_NAME, "OK"));
    must_follow_failover(client, old);
    redis_restart_nowait(stale);
    hf_client *newcomer = open_client();
    hf_lock   *a = must_mutex(client, "behind", NULL), *b = must_mutex(newcomer, "behind", NULL);
    must_acquire(a, 5000);
    assert_status(HF_BUSY, hf_acquire(b, HF_NOWAIT, NULL, NULL));
    must_release(a);
    hf_free(a);
    hf_free(b);
    must_close(client);
    must_close(newcomer);
    assert_soon(redis_reply_contains(stale, "PING", "PONG"));
}

/* The first of three Sentinels in the URL monitors another server under the same master name. */
static void a_sentinel_that_is_wrong_is_outvoted(void **state)
{
    redis_sentinels *others = redis_sentinels_start(&(redis_sentinels_setup){.data = 1, .sentinels = 1});
    char             url[512];

    (void)state;
    snprintf(url, sizeof(url), "redis-sentinel://%s,%s,%s/%s", redis_sentinels_hosts(others),
             redis_upstream(redis_sentinels_of(sentinels, 0)), redis_upstream(redis_sentinels_of(sentinels, 1)),
             REDIS_SENTINELS_NAME);
    hf_client *client = must_connect(url, TIMEOUT_MS, LEASE_MS);
    hf_lock   *lock = must_mutex(client, "outvoted", NULL);
    must_acquire(lock, 1000);
    assert_int_equal(redis_int(redis_sentinels_data(sentinels, redis_sentinels_master(sentinels)), "EXISTS outvoted"),
                     1);
    must_release(lock);
    hf_free(lock);
    must_close(client);
    redis_sentinels_end(others);
}

static void each_mistake_in_the_url_is_explained(void **state)
{
    redis_sentinels *secret = redis_sentinels_start(
        &(redis_sentinels_setup){.data = 1, .sentinels = 1, .password = "data", .sentinel_password = "watch"});
    const char *hosts = redis_sentinels_hosts(secret);
    char        url[512];

    (void)state;
    snprintf(url, sizeof(url), "redis-sentinel://:data@%s/%s", hosts, REDIS_SENTINELS_NAME);
    must_not_connect(url, HF_EREFUSED, "sentinel-password=");
    snprintf(url, sizeof(url), "redis-sentinel://:data@%s/%s?sentinel-password=no", hosts, REDIS_SENTINELS_NAME);
    must_not_connect(url, HF_EREFUSED, "refuses the password");
    snprintf(url, sizeof(url), "redis-sentinel://:no@%s/%s?sentinel-password=watch", hosts, REDIS_SENTINELS_NAME);
    must_not_connect(url, HF_EREFUSED, "refuses the password");
    snprintf(url, sizeof(url), "redis-sentinel://%s/%s?sentinel-password=watch", hosts, REDIS_SENTINELS_NAME);
    must_not_connect(url, HF_EREFUSED, "wants a password");
    snprintf(url, sizeof(url), "redis-sentinel://:data@%s/nobody?sentinel-password=watch", hosts);
    must_not_connect(url, HF_EREFUSED, "name no master for nobody");
    snprintf(url, sizeof(url), "redis-sentinel://:data@%s/%s?sentinel-password=data",
             redis_upstream(redis_sentinels_data(secret, 0)), REDIS_SENTINELS_NAME);
    must_not_connect(url, HF_EREFUSED, "is not a Sentinel");
    snprintf(url, sizeof(url), "redis://:watch@%s", hosts);
    must_not_connect(url, HF_EREFUSED, "is a Sentinel");
    snprintf(url, sizeof(url), "redis-sentinel://:data@%s/%s?sentinel-password=watch", hosts, REDIS_SENTINELS_NAME);
    hf_client *client = must_connect(url, TIMEOUT_MS, LEASE_MS);
    must_close(client);
    redis_sentinels_end(secret);
}

/* Collects the findings of hf_check() as "topic:severity;". */
static bool append_topic(const hf_finding *finding, void *arg)
{
    char *topics = arg;

    if (strlen(topics) + strlen(finding->topic) + 24 < 1000)
        sprintf(topics + strlen(topics), "%s:%d;", finding->topic, finding->severity);
    return true;
}

/* Returns the first expected finding that hf_check() does not report, or NULL. */
static const char *first_missing(hf_client *client, const char *const findings[], char *topics)
{
    hf_error err;

    topics[0] = '\0';
    assert_status_err(HF_OK, hf_check(client, append_topic, topics, &err), &err);
    for (size_t i = 0; findings[i]; i++)
        if (strstr(topics, findings[i]) == NULL)
            return findings[i];
    return NULL;
}

/* Polls, because hf_open() returns once a majority of the Sentinels has replied, and the others may lag. */
static void must_find(hf_client *client, const char *const findings[])
{
    char        topics[1000];
    const char *missing = first_missing(client, findings, topics);

    for (int i = 0; missing != NULL && i < 100; i++) {
        sleep_ms(100);
        missing = first_missing(client, findings, topics);
    }
    if (missing != NULL)
        fail_msg("no %s in %s", missing, topics);
}

static void doctor_reports_on_the_sentinels(void **state)
{
    int        other = redis_sentinels_master(sentinels) == 1 ? 2 : 1;
    hf_client *client = open_client();

    (void)state;
    must_find(client, (const char *const[]){"sentinels:0;", "quorum:0;", "down-after:0;", "replicas:0;",
                                            "min-replicas:1;", NULL});
    redis_kill(redis_sentinels_of(sentinels, 2));
    redis_kill(redis_sentinels_data(sentinels, other));
    must_find(client, (const char *const[]){"sentinels:1;", "replicas:2;", NULL});
    redis_kill(redis_sentinels_of(sentinels, 1));
    must_find(client, (const char *const[]){"sentinels:2;", NULL});
    must_close(client);
}

/* The documented user may run every command that the client sends to a Sentinel, including SUBSCRIBE. */
static void the_documented_acl_is_sufficient(void **state)
{
    char url[600];
    int  old = topology_master(&servers);

    (void)state;
    for (int i = 0; i < 3; i++)
        run_documented_acl(redis_sentinels_of(sentinels, i), page_path, "## Sentinel");
    snprintf(url, sizeof(url), "%s?sentinel-user=locker&sentinel-password=secret", servers.url);
    hf_client *client = must_connect(url, TIMEOUT_MS, LEASE_MS);
    hf_lock   *lock = must_mutex(client, "rights", NULL);
    must_find(client, (const char *const[]){"sentinels:0;", "replicas:0;", NULL});
    assert_soon(topology_request_failover(&servers));
    int master = must_follow_failover(client, old);
    must_acquire(lock, 5000);
    assert_int_equal(redis_int(redis_sentinels_data(sentinels, master), "EXISTS rights"), 1);
    must_release(lock);
    for (int i = 0; i < 3; i++) {
        redisReply *reply = redis_query(redis_sentinels_of(sentinels, i), "ACL LOG");
        assert_int_equal(reply->elements, 0);
        freeReplyObject(reply);
        redis_do(redis_sentinels_of(sentinels, i), "ACL DELUSER locker");
    }
    hf_free(lock);
    must_close(client);
}

/* Whether the user "polling" has a connection that is at least 4 s old and sent a command in the last 2 s. */
static bool is_polled(redis_server *sentinel)
{
    redisReply *list = redis_query(sentinel, "CLIENT LIST");
    bool        polled = false;

    assert_non_null(list);
    for (char *line = strtok(list->str, "\n"); line && !polled; line = strtok(NULL, "\n"))
        polled = strstr(line, " user=polling ") && atoi(strstr(line, " age=") + 5) >= 4 &&
                 atoi(strstr(line, " idle=") + 6) <= 2;
    freeReplyObject(list);
    return polled;
}

/* The client polls every second. A subscribed client would stay idle for 10 s. */
static void sentinels_that_deny_subscribe_are_polled(void **state)
{
    char url[600];

    (void)state;
    for (int i = 0; i < 3; i++)
        redis_do(redis_sentinels_of(sentinels, i), "ACL SETUSER polling on >secret &* +@all -subscribe");
    snprintf(url, sizeof(url), "%s?sentinel-user=polling&sentinel-password=secret", servers.url);
    hf_client *client = must_connect(url, TIMEOUT_MS, LEASE_MS);
    assert_soon(is_polled(redis_sentinels_of(sentinels, 0)));
    must_find(client, (const char *const[]){"sentinels:0;", NULL});
    must_close(client);
    for (int i = 0; i < 3; i++)
        redis_do(redis_sentinels_of(sentinels, i), "ACL DELUSER polling");
}

/* The master is down, and the one remaining Sentinel cannot elect another. An acquire fails in time. */
static void without_a_master_the_error_quotes_the_sentinels(void **state)
{
    int      old = redis_sentinels_master(sentinels);
    hf_error err;

    (void)state;
    for (int i = 1; i < 3; i++)
        redis_kill(redis_sentinels_of(sentinels, i));
    hf_client *client = open_client();
    hf_lock   *lock = must_mutex(client, "no-master", NULL);
    redis_kill(redis_sentinels_data(sentinels, old));
    int64_t begun_us = now_us();
    assert_status(HF_EUNREACHABLE, hf_acquire(lock, 1500, NULL, &err));
    assert_in_range(now_us() - begun_us, 1000000, 8000000);
    if (strstr(err.text, "the Sentinels (") == NULL)
        fail_msg("%s", err.text);
    hf_free(lock);
    assert_status(HF_EUNREACHABLE, hf_close(client, 0)); /* the pending release cannot be delivered */
}

int main(int argc, char **argv)
{
    page_path = argc > 1 ? argv[1] : "docs/stores/redis.md";
    const struct CMUnitTest tests[] = {
        sentinel_test(locks_work_while_all_sentinels_are_down),
        sentinel_test(a_stale_sentinel_misleads_no_client),
        sentinel_test(a_sentinel_that_is_wrong_is_outvoted),
        sentinel_test(each_mistake_in_the_url_is_explained),
        sentinel_test(the_documented_acl_is_sufficient),
        sentinel_test(sentinels_that_deny_subscribe_are_polled),
        sentinel_test(doctor_reports_on_the_sentinels),
        sentinel_test(without_a_master_the_error_quotes_the_sentinels),
    };

    return cmocka_run_group_tests_name("redis-sentinel", tests, start_servers, stop_servers);
}

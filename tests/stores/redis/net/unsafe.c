/* SPDX-License-Identifier: MIT */
/* Opening refuses a server that may evict our keys, or that is one of several masters. */
#include <stdio.h>
#include <string.h>

#include "lib/redis_cluster.h"
#include "lib/redis_sentinels.h"
#include "lib/redis_set.h"
#include "stores/redis/fixture.h"

static void must_lock_at(const char *url)
{
    hf_client *client = must_connect(url, 0, 0);
    hf_lock   *lock = must_mutex(client, "job", NULL);

    must_acquire(lock, SOON_MS);
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

static void must_need_acceptance(const char *url, const char *text)
{
    char accepting[300];

    must_not_connect(url, HF_EREFUSED, text);
    must_not_connect(url, HF_EREFUSED, "accept-unsafe=yes");
    snprintf(accepting, sizeof accepting, "%s%caccept-unsafe=yes", url, strchr(url, '?') != NULL ? '&' : '?');
    must_lock_at(accepting);
}

static void set_memory(redis_server *s, const char *limit, const char *policy)
{
    redis_do(s, "CONFIG SET maxmemory-policy %s", policy);
    redis_do(s, "CONFIG SET maxmemory %s", limit);
}

static void only_a_limit_with_an_evicting_policy_is_refused(void **state)
{
    (void)state;
    set_memory(server, "0", "allkeys-lru");
    must_lock_at(redis_url(server));
    set_memory(server, "1gb", "noeviction");
    must_lock_at(redis_url(server));
    set_memory(server, "1gb", "volatile-lru");
    must_need_acceptance(redis_url(server), "maxmemory-policy volatile-lru");
}

static void a_user_who_may_not_ask_is_refused(void **state)
{
    char url[100];

    (void)state;
    set_memory(server, "1gb", "allkeys-lru");
    redis_do(server, "ACL SETUSER app on >pw ~* &* +@all -@dangerous");
    snprintf(url, sizeof url, "redis://app:pw@%s", redis_upstream(server));
    must_need_acceptance(url, "+info");
}

static void a_holder_survives_a_change_of_the_policy(void **state)
{
    hf_client *client = open_proxied_with(SHORT_LEASE_MS);
    hf_lock   *lock = must_mutex(client, "job", NULL);

    (void)state;
    must_acquire(lock, SOON_MS);
    set_memory(server, "1gb", "allkeys-lru");
    proxy_drop_clients(server_proxy, PROXY_RST);
    must_be_renewed(lock);
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

static void the_master_behind_sentinels_is_checked(void **state)
{
    redis_sentinels *sentinels = redis_sentinels_start(&(redis_sentinels_setup){.data = 2, .down_after_ms = 30000});
    char             url[200];

    (void)state;
    snprintf(url, sizeof url, "redis-sentinel://%s/" REDIS_SENTINELS_NAME, redis_sentinels_hosts(sentinels));
    set_memory(redis_sentinels_data(sentinels, 0), "1gb", "allkeys-lru");
    must_need_acceptance(url, "maxmemory-policy");
    redis_sentinels_end(sentinels);
}

static void each_master_of_a_cluster_is_checked(void **state)
{
    redis_cluster *cluster = redis_cluster_start(&(redis_cluster_setup){.replicas = -1, .node_timeout_ms = 30000});
    char           url[200];

    (void)state;
    snprintf(url, sizeof url, "redis-cluster://%s", redis_upstream(redis_cluster_node(cluster, 0)));
    set_memory(redis_cluster_node(cluster, 2), "1gb", "allkeys-lru");
    must_need_acceptance(url, redis_upstream(redis_cluster_node(cluster, 2)));
    redis_cluster_end(cluster);
}

/* A majority includes the evicting server, because another one is dead. Later that server has no vote. */
static void the_servers_of_a_redlock_are_checked(void **state)
{
    redis_set *set = redis_set_start(&(redis_set_setup){.count = 3});
    char       url[200];

    (void)state;
    snprintf(url, sizeof url, "redlock://%s?durable=yes", redis_set_hosts(set));
    redis_kill(redis_set_of(set, 0));
    hf_client *client = must_connect(url, 0, 0);
    hf_lock   *lock = must_mutex(client, "job", NULL);
    set_memory(redis_set_of(set, 1), "1gb", "allkeys-lru");
    must_need_acceptance(url, "maxmemory-policy");
    redis_do(redis_set_of(set, 1), "CLIENT KILL TYPE normal SKIPME yes");
    assert_status(HF_ENOQUORUM, hf_acquire(lock, 300, NULL, NULL));
    hf_free(lock);
    hf_close(client, 0);
    redis_set_end(set);
}

/* The proxy replaces the whole handshake with commands that make the server echo the texts of another product. */
static void imitate(const char *replication, const char *crdt)
{
    static const char ping[] = "*1\r\n$4\r\nPING\r\n", echo[] = "*2\r\n$4\r\nECHO\r\n$%zu\r\n%s\r\n";
    static const char memory[] = "# Memory\r\nmaxmemory:0\r\n";
    static char       text[400];
    int               len = snprintf(text, sizeof text, "%s%s%s", ping, ping, ping);

    len += snprintf(text + len, sizeof text - (size_t)len, echo, strlen(replication), replication);
    len += snprintf(text + len, sizeof text - (size_t)len, echo, strlen(memory), memory);
    len += snprintf(text + len, sizeof text - (size_t)len, echo, strlen(crdt), crdt);
    proxy_clear(server_proxy);
    proxy_add(
        server_proxy,
        &(proxy_rule){
            .way = PROXY_UP, .what = PROXY_REPLACE, .match = "\r\ncrdt\r\n", .with = text, .with_len = (size_t)len});
}

/* The wait outlasts max-lease, after which a server with a known age would vote. */
static void a_server_of_a_redlock_that_hides_its_age_has_no_vote(void **)
{
    redis_set *set = redis_set_start(&(redis_set_setup){.count = 3});
    char       url[200];

    for (int i = 0; i < 3; i++)
        redis_do(redis_set_of(set, i), "ACL SETUSER default -info");
    for (int durable = 0; durable <= 1; durable++) {
        snprintf(url, sizeof url, "redlock://%s?accept-unsafe=yes&%s", redis_set_hosts(set),
                 durable ? "durable=yes" : "max-lease=1s");
        hf_client *client = must_connect(url, 0, 0);
        hf_lock   *lock = must_mutex(client, "job", HF_OPTIONS(.lease_ms = durable ? 60000 : 1000));
        assert_status(durable ? HF_OK : HF_ENOQUORUM, hf_acquire(lock, durable ? 60000 : 3000, nullptr, nullptr));
        hf_free(lock);
        hf_close(client, 0);
    }
    redis_set_end(set);
}

static void one_of_several_masters_is_refused(void **state)
{
    (void)state;
    imitate("# Replication\r\nrole:master\r\n", "");
    must_lock_at(proxied_url());
    imitate("# Replication\r\nrole:master\r\n", "# CRDT Context\r\ncrdt_config_version:1\r\n");
    must_need_acceptance(proxied_url(), "several masters");
    imitate("# Replication\r\nrole:active-replica\r\n", "");
    must_need_acceptance(proxied_url(), "several masters");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        fixture_test(only_a_limit_with_an_evicting_policy_is_refused),
        fixture_test(a_user_who_may_not_ask_is_refused),
        fixture_test(a_holder_survives_a_change_of_the_policy),
        fixture_test(the_master_behind_sentinels_is_checked),
        fixture_test(each_master_of_a_cluster_is_checked),
        fixture_test(the_servers_of_a_redlock_are_checked),
        fixture_test(a_server_of_a_redlock_that_hides_its_age_has_no_vote),
        fixture_test(one_of_several_masters_is_refused),
    };

    return cmocka_run_group_tests_name("redis, unsafe servers", tests, fixture_start, fixture_stop);
}

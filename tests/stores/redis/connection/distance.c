/* SPDX-License-Identifier: MIT */
/*
 * Servers that are far away or slow are not taken for dead. Every address that the client is given or told leads
 * through a proxy. The servers want TLS and a password, and have no script cached when a test begins.
 *
 * Arguments: single, sentinel, cluster or redlock; then "far" or "slow".
 */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "lib/certs.h"
#include "lib/proxy.h"
#include "lib/redis_cluster.h"
#include "lib/redis_sentinels.h"
#include "stores/redis/helpers.h"

#define PASSWORD "s3cret"
#define SERVERS 3
#define FAR_MS 150       /* each way */
#define VERY_FAR_MS 400  /* opening takes longer than the server timeout */
#define SLOW_MS 2500     /* one reply does */
#define WATCHDOG_MS 9000 /* renewed after 3 s */

static const char      *layout;
static char             url[2048];
static redis_server    *servers[SERVERS];
static redis_cluster   *cluster;
static redis_sentinels *sentinels;
static proxy           *proxies[2 * SERVERS];
static int              server_count, proxy_count;

static bool layout_is(const char *name)
{
    return strcmp(layout, name) == 0;
}

/* Returns the port of a new proxy. */
static int proxy_for(int port)
{
    char upstream[32];

    snprintf(upstream, sizeof upstream, "127.0.0.1:%d", port);
    proxies[proxy_count] = proxy_start(upstream);
    return proxy_port(proxies[proxy_count++]);
}

static void monitor(int sentinel, int port)
{
    redis_do(redis_sentinels_of(sentinels, sentinel), "SENTINEL REMOVE " REDIS_SENTINELS_NAME);
    redis_do(redis_sentinels_of(sentinels, sentinel), "SENTINEL MONITOR " REDIS_SENTINELS_NAME " 127.0.0.1 %d 2", port);
}

/* The first proxy is the master's, and the Sentinels' follow. */
static void start_sentinels(const char *const *args, int ports[SERVERS])
{
    int master_port;

    sentinels = redis_sentinels_start(
        &(redis_sentinels_setup){.data = 2, .password = PASSWORD, .args = args, .tls = true, .down_after_ms = 8000});
    servers[server_count++] = redis_sentinels_data(sentinels, 0);
    master_port = proxy_for(redis_tls_port(servers[0]));
    for (int i = 0; i < SERVERS; i++) {
        monitor(i, master_port);
        ports[i] = proxy_for(redis_port(redis_sentinels_of(sentinels, i)));
    }
}

static void start_cluster(const char *const *args, int ports[SERVERS])
{
    char port[16];

    cluster = redis_cluster_start(&(redis_cluster_setup){
        .replicas = -1, .node_timeout_ms = 8000, .password = PASSWORD, .args = args, .tls = true});
    for (int i = 0; i < SERVERS; i++) {
        servers[server_count++] = redis_cluster_node(cluster, i);
        ports[i] = proxy_for(redis_tls_port(servers[i]));
        redis_do(servers[i], "CONFIG SET cluster-announce-port %d", ports[i]);
    }
    for (int i = 0; i < SERVERS * SERVERS; i++) {
        snprintf(port, sizeof port, ":%d@", ports[i % SERVERS]);
        assert_within(30000, redis_reply_contains(servers[i / SERVERS], "CLUSTER NODES", port));
    }
}

static void start_standalone(const char *const *args, int ports[SERVERS])
{
    for (int i = 0; i < (layout_is("redlock") ? SERVERS : 1); i++) {
        servers[server_count++] = redis_start(&(redis_setup){.password = PASSWORD, .tls = true, .args = args});
        ports[i] = proxy_for(redis_tls_port(servers[i]));
    }
}

static int start(void **state)
{
    static char        here[1024], cert[1100], key[1100];
    static const char *args[] = {
        "--tls-cert-file", cert, "--tls-key-file", key, "--tls-auth-clients", "no", "--requirepass", PASSWORD, NULL};
    const char *scheme = layout_is("redlock") ? "redlock" : "rediss";
    const char *rest = layout_is("redlock") ? "?tls=yes&durable=yes&" : "?";
    int         ports[SERVERS] = {0};
    char        others[64] = "";

    (void)state;
    assert_non_null(getcwd(here, sizeof here));
    certs_create(here);
    snprintf(cert, sizeof cert, "%s", certs_path("good.pem"));
    snprintf(key, sizeof key, "%s", certs_path("good.key"));
    if (layout_is("sentinel")) {
        start_sentinels(args, ports);
        scheme = "rediss-sentinel";
        rest = "/" REDIS_SENTINELS_NAME "?sentinel-tls=no&";
    } else if (layout_is("cluster")) {
        start_cluster(args, ports);
        scheme = "rediss-cluster";
    } else {
        start_standalone(args, ports);
    }
    if (strcmp(scheme, "rediss") != 0)
        snprintf(others, sizeof others, ",127.0.0.1:%d,127.0.0.1:%d", ports[1], ports[2]);
    snprintf(url, sizeof url, "%s://:" PASSWORD "@127.0.0.1:%d%s%sca=%s", scheme, ports[0], others, rest,
             certs_path("ca.pem"));
    return 0;
}

static int finish(void **state)
{
    (void)state;
    for (int i = 0; i < proxy_count; i++)
        proxy_end(proxies[i]);
    for (int i = 0; cluster == NULL && sentinels == NULL && i < server_count; i++)
        redis_end(servers[i]);
    redis_cluster_end(cluster);
    redis_sentinels_end(sentinels);
    certs_remove();
    return 0;
}

static void add_rule(int way, int what, int64_t delay_ms)
{
    for (int i = 0; i < proxy_count; i++)
        proxy_add(proxies[i], &(proxy_rule){.way = way, .what = what, .delay_ms = delay_ms});
}

static void clear_rules(void)
{
    for (int i = 0; i < proxy_count; i++) {
        proxy_clear(proxies[i]);
        proxy_release(proxies[i]);
    }
}

static void set_distance(int64_t each_way_ms)
{
    add_rule(PROXY_UP, PROXY_DELAY, each_way_ms);
    add_rule(PROXY_DOWN, PROXY_DELAY, each_way_ms);
}

static int reset(void **state)
{
    (void)state;
    clear_rules();
    for (int i = 0; i < server_count; i++) {
        redis_do(servers[i], "CLIENT UNPAUSE");
        redis_do(servers[i], "FLUSHALL");
        redis_do(servers[i], "SCRIPT FLUSH");
    }
    return 0;
}

/* ---- far ---- */

static void a_very_distant_store_opens_and_locks(void **state)
{
    hf_client *client;
    hf_lock   *lock;

    (void)state;
    set_distance(VERY_FAR_MS);
    client = must_connect(url, TIMEOUT_MS, 0);
    lock = must_mutex(client, "far", NULL);
    must_acquire(lock, 0);
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

static bool count_finding(const hf_finding *finding, void *count)
{
    if (strstr(finding->text, "in time") != NULL)
        fail_msg("%s: %s", finding->topic, finding->text);
    ++*(int *)count;
    return true;
}

static void administration_goes_on_while_replies_arrive(void **state)
{
    hf_client *client;
    hf_lock   *lock;
    hf_error   err = {0};
    int64_t    removed = 0;
    int        findings = 0;

    (void)state;
    set_distance(FAR_MS);
    client = must_connect(url, TIMEOUT_MS, 0);
    lock = must_mutex(client, "far", NULL);
    must_acquire(lock, 0);
    assert_int_equal(must_list(client, NULL)->held, 1);
    assert_status_err(HF_OK, hf_break(client, "far", NULL, &removed, &err), &err);
    assert_int_equal(removed, 1);
    assert_status_err(HF_OK, hf_check(client, count_finding, &findings, &err), &err);
    assert_true(findings > 0);
    hf_free(lock);
    must_close(client);
}

static void silent_servers_are_reported_after_one_timeout(void **state)
{
    hf_client *client = NULL;
    int64_t    from_ms = now_ms();

    (void)state;
    add_rule(PROXY_DOWN, PROXY_SWALLOW, 0);
    assert_true(hf_open(&client, url, HF_CLIENT_OPTIONS(.server_timeout_ms = TIMEOUT_MS), NULL) < 0);
    assert_in_range(now_ms() - from_ms, TIMEOUT_MS - 100, 2 * TIMEOUT_MS - 100);
}

/* One Sentinel fails at once. The first report comes over a second later, and names the wrong server. */
static void the_first_distant_sentinel_does_not_decide_alone(void **state)
{
    const char *hosts = strchr(url, '@') + 1;
    char        wider[sizeof url + 32];

    (void)state;
    if (sentinels == NULL)
        return;
    monitor(0, closed_port());
    for (int i = 0; i < SERVERS; i++)
        proxy_add(proxies[1 + i], &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_DELAY, .delay_ms = i > 0 ? 700 : 550});
    snprintf(wider, sizeof wider, "%.*s127.0.0.1:%d,%s", (int)(hosts - url), url, closed_port(), hosts);
    must_close(must_connect(wider, TIMEOUT_MS, 0));
    monitor(0, proxy_port(proxies[0]));
}

/* ---- slow ---- */

/* Holds a lock, and after `disturb` expects `renewals` of them to count. */
static void must_keep_lock(void (*disturb)(void), int renewals)
{
    hf_client *client = must_connect(url, TIMEOUT_MS, WATCHDOG_MS);
    hf_lock   *lock = must_mutex(client, "slow", NULL);

    must_acquire(lock, 2000);
    disturb();
    for (int i = 0; i < renewals; i++) {
        int64_t end_ms = now_ms() + hf_left(lock);
        assert_within(WATCHDOG_MS, now_ms() + hf_left(lock) > end_ms + 1000 || hf_left(lock) == 0);
        assert_true(hf_left(lock) > 0);
    }
    clear_rules();
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

static void delay_replies(void)
{
    add_rule(PROXY_DOWN, PROXY_DELAY, SLOW_MS);
}

/* No new connection can be opened either. */
static void renewals_count_when_every_reply_is_slow(void **state)
{
    (void)state;
    must_keep_lock(delay_replies, 2);
}

static void a_slow_release_costs_no_other_lock(void **state)
{
    hf_client *client = must_connect(url, TIMEOUT_MS, 2 * WATCHDOG_MS);
    hf_lock   *kept = must_mutex(client, "kept", NULL), *released = must_mutex(client, "released", NULL);

    (void)state;
    must_acquire(kept, 2000);
    must_acquire(released, 2000);
    sleep_ms(1000); /* for the last replies to the attempts */
    delay_replies();
    hf_free(released);
    sleep_ms(2 * WATCHDOG_MS);
    assert_true(hf_left(kept) > 0);
    clear_rules();
    hf_free(kept);
    hf_close(client, IN_TIME_MS);
}

/* The open connections answer the first renewal late. New ones open at once, but their scripts have to wait. */
static void a_late_reply_counts_after_a_new_connection_has_opened(void **state)
{
    hf_client *client = must_connect(url, TIMEOUT_MS, 2 * WATCHDOG_MS);
    hf_lock   *lock = must_mutex(client, "slow", NULL);

    (void)state;
    must_acquire(lock, 2000);
    sleep_ms(1000); /* for the last replies to the attempt */
    for (int i = 0; i < proxy_count; i++)
        proxy_add(proxies[i], &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_HOLD, .times = 1});
    sleep_ms(2 * WATCHDOG_MS / 3);
    for (int i = 0; i < server_count; i++)
        redis_do(servers[i], "CLIENT PAUSE %d WRITE", WATCHDOG_MS);
    sleep_ms(SLOW_MS - 1000);
    clear_rules();
    assert_within(4000, hf_left(lock) > WATCHDOG_MS + 2000);
    reset(NULL);
    hf_free(lock);
    must_close(client);
}

/* The pieces after a held one wait behind it. */
static void kill_open_connections(void)
{
    sleep_ms(500);
    for (int i = 0; i < proxy_count; i++)
        proxy_add(proxies[i], &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD, .times = 1});
}

static void a_renewal_leaves_a_dead_connection(void **state)
{
    (void)state;
    must_keep_lock(kill_open_connections, 1);
}

static void closing_does_not_wait_for_a_slow_renewal(void **state)
{
    hf_client *client = must_connect(url, 500, 2 * WATCHDOG_MS);
    hf_lock   *lock = must_mutex(client, "slow", NULL);
    int64_t    from_ms;

    (void)state;
    must_acquire(lock, 5000);
    add_rule(PROXY_DOWN, PROXY_HOLD, 0);
    sleep_ms(2 * WATCHDOG_MS / 3 + 1000);
    from_ms = now_ms();
    hf_free(lock);
    hf_close(client, 0);
    assert_true(now_ms() - from_ms < IN_TIME_MS);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest far[] = {
        cmocka_unit_test_setup(a_very_distant_store_opens_and_locks, reset),
        cmocka_unit_test_setup(administration_goes_on_while_replies_arrive, reset),
        cmocka_unit_test_setup(silent_servers_are_reported_after_one_timeout, reset),
        cmocka_unit_test_setup(the_first_distant_sentinel_does_not_decide_alone, reset),
    };
    const struct CMUnitTest slow[] = {
        cmocka_unit_test_setup(renewals_count_when_every_reply_is_slow, reset),
        cmocka_unit_test_setup(a_slow_release_costs_no_other_lock, reset),
        cmocka_unit_test_setup(a_late_reply_counts_after_a_new_connection_has_opened, reset),
        cmocka_unit_test_setup(a_renewal_leaves_a_dead_connection, reset),
        cmocka_unit_test_setup(closing_does_not_wait_for_a_slow_renewal, reset),
    };

    if (argc != 3)
        return 2;
    layout = argv[1];
    if (strcmp(argv[2], "far") == 0)
        return cmocka_run_group_tests(far, start, finish);
    return cmocka_run_group_tests(slow, start, finish);
}

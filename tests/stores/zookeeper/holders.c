/* SPDX-License-Identifier: MIT */
/* Healthy holders keep their grants, and never get as close to their deadlines as the grace at which a command ends. */
#include <stdio.h>

#include "fixture.h"

#define SESSION_MAX_MS 20000
#define HOLDERS 10

typedef struct holder {
    hf_client *client;
    hf_lock   *lock;
    int64_t    grace_ms;
} holder;

static holder hold_at(const char *url, int64_t watchdog_ms, int64_t grace_ms)
{
    static int count;
    holder     h = {.grace_ms = grace_ms};
    char       text[100];

    assert_eventually(
        hf_open(&h.client, url, HF_CLIENT_OPTIONS(.watchdog_ms = watchdog_ms, .grace_ms = grace_ms), NULL) == HF_OK);
    snprintf(text, sizeof text, "holder-%d", count++);
    h.lock = must_mutex(h.client, text, NULL);
    must_acquire(h.lock, 20000);
    return h;
}

static holder hold(int port, int64_t watchdog_ms, int64_t grace_ms)
{
    char url[100];

    snprintf(url, sizeof url, "zookeeper://127.0.0.1:%d/faults", port);
    return hold_at(url, watchdog_ms, grace_ms);
}

/* All three hosts lead to the proxy. */
static holder hold_with_three_hosts(int64_t watchdog_ms, int64_t grace_ms)
{
    int  port = proxy_port(server_proxy);
    char url[100];

    snprintf(url, sizeof url, "zookeeper://127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d/faults", port, port, port);
    return hold_at(url, watchdog_ms, grace_ms);
}

static void assert_healthy_for(int64_t ms, const holder *holders, size_t count)
{
    for (int64_t until_ms = now_ms() + ms; now_ms() < until_ms; sleep_ms(10))
        for (size_t i = 0; i < count; i++)
            if (hf_left(holders[i].lock) <= holders[i].grace_ms)
                fail_msg("holder %zu has only %lld ms left", i, (long long)hf_left(holders[i].lock));
}

static void end_all(holder *holders, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        hf_free(holders[i].lock);
        close_client(holders[i].client);
    }
}

/* The last two ask for a longer session than the server grants. */
static void every_watchdog_keeps_its_grant_near_and_far(void **state)
{
    (void)state;
    proxy *far = start_far_proxy(server.port, 150);
    holder holders[] = {hold(server.port, 3000, 1000),      hold(server.port, 6000, 2000),
                        hold(proxy_port(far), 6000, 2000),  hold(server.port, 10000, 3333),
                        hold(proxy_port(far), 15000, 5000), hold(server.port, 30000, 5000),
                        hold(proxy_port(far), 60000, 5000)};
    size_t count = sizeof holders / sizeof holders[0];

    assert_healthy_for(SESSION_MAX_MS, holders, count);
    end_all(holders, count);
    proxy_end(far);
}

/* The holders are spread over the cycle of renewals. The second outage also breaks the connections. */
static void holders_survive_an_outage_of_a_third_of_the_lease(void **state)
{
    (void)state;
    holder holders[HOLDERS];

    for (size_t i = 0; i < HOLDERS; i++) {
        holders[i] = i % 2 == 0 ? hold(proxy_port(server_proxy), 15000, 5000) : hold_with_three_hosts(15000, 5000);
        sleep_ms(3333 / HOLDERS);
    }
    for (int round = 0; round < 2; round++) {
        assert_healthy_for(8000, holders, HOLDERS);
        net_partition(server_proxy);
        if (round == 1)
            proxy_drop(server_proxy, PROXY_RST);
        assert_healthy_for(5000, holders, HOLDERS);
        net_heal(server_proxy);
    }
    assert_healthy_for(8000, holders, HOLDERS);
    end_all(holders, HOLDERS);
}

/* Each renewal takes longer than the server timeout (contract 26). */
static void a_slow_renewal_counts(void **state)
{
    (void)state;
    holder holders[] = {hold(proxy_port(server_proxy), 15000, 5000), hold_with_three_hosts(15000, 5000)};

    proxy_add(server_proxy, &(proxy_rule){.way = PROXY_UP, .what = PROXY_DELAY, .match = "holder-", .delay_ms = 2300});
    assert_healthy_for(20000, holders, 2);
    net_heal(server_proxy);
    end_all(holders, 2);
}

static int setup(void **state)
{
    (void)state;
    if (!zk_server_start_with(&server, "holders-server", "maxSessionTimeout=20000\n"))
        return -1;
    server_proxy = start_proxy(server.port);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    proxy_end(server_proxy);
    zk_server_stop(&server);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_watchdog_keeps_its_grant_near_and_far),
        cmocka_unit_test(holders_survive_an_outage_of_a_third_of_the_lease),
        cmocka_unit_test(a_slow_renewal_counts),
    };

    return cmocka_run_group_tests(tests, setup, teardown);
}

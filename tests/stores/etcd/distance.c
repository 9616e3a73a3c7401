/* SPDX-License-Identifier: MIT */
/* A server that is far away or slow, with the default server timeout. Each proxy stands for one host. */
#include <stdio.h>

#include "fixture.h"
#include "lib/certs.h"

enum { HOSTS = 5, DEFAULT_TIMEOUT = 0 };

static etcd_server plain, secure;
static proxy      *hosts[HOSTS];

static void delay(proxy *host, int64_t each_way_ms)
{
    proxy_add(host, &(proxy_rule){.way = PROXY_UP, .what = PROXY_DELAY, .delay_ms = each_way_ms});
    proxy_add(host, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_DELAY, .delay_ms = each_way_ms});
}

/* Starts the proxies, and returns them as the hosts of a URL. */
static const char *start_hosts(const etcd_server *server, int count)
{
    static char list[HOSTS * 24];

    for (int i = 0, used = 0; i < count; i++) {
        hosts[i] = proxy_start(server->address);
        used += sprintf(list + used, "%s127.0.0.1:%d", i > 0 ? "," : "", proxy_port(hosts[i]));
    }
    return list;
}

static int end_case(void **state)
{
    for (int i = 0; i < HOSTS && hosts[i] != NULL; i++)
        proxy_clear(hosts[i]);
    close_all(state);
    for (int i = 0; i < HOSTS; i++) {
        proxy_end(hosts[i]);
        hosts[i] = NULL;
    }
    return 0;
}

static void an_open_with_tls_goes_on_while_replies_arrive(void **state)
{
    (void)state;
    const char *list = start_hosts(&secure, 3);

    for (int i = 0; i < 3; i++)
        delay(hosts[i], 400);
    must_release(held_mutex(open_url(DEFAULT_TIMEOUT, "etcds://%s?ca=%s", list, certs_path("ca.pem")), "far"));
}

static void silent_hosts_leave_time_for_the_last(void **state)
{
    (void)state;
    const char *list = start_hosts(&plain, HOSTS);

    for (int i = 0; i < HOSTS - 1; i++)
        proxy_add(hosts[i], &(proxy_rule){.way = PROXY_UP, .what = PROXY_SWALLOW});
    held_mutex(open_url(DEFAULT_TIMEOUT, "etcd://%s", list), "last");
}

static void a_near_host_that_fails_gives_way_to_a_distant_one(void **state)
{
    (void)state;
    const char *list = start_hosts(&plain, 2);

    delay(hosts[0], 300);
    proxy_add(hosts[1], &(proxy_rule){.way = PROXY_UP, .what = PROXY_CUT, .match = "/clients/"});
    held_mutex(open_url(WAIT_MS, "etcd://%s", list), "distant");
}

static void a_check_and_a_break_go_on_while_replies_arrive(void **state)
{
    enum { READERS = 10 };
    hf_client *near = open_url(WAIT_MS, "etcd://%s" QUIET, plain.address);
    hf_client *far = open_url(DEFAULT_TIMEOUT, "etcd://%s", start_hosts(&plain, 2));
    int64_t    removed;
    hf_error   err;

    (void)state;
    for (int i = 0; i < READERS; i++)
        must_acquire(owned(must_reader(near, "many", HF_OPTIONS(.owner = HF_OWNER_HANDLE))), HF_NOWAIT);
    delay(hosts[0], 150);
    delay(hosts[1], 150);
    assert_status_err(HF_OK, hf_break(far, "many", NULL, &removed, &err), &err);
    assert_int_equal(removed, READERS);
    const char *findings = findings_of(far);
    assert_null(strstr(findings, "in time"));
    assert_null(strstr(findings, "does not tell its time"));
}

static void a_slow_renewal_counts(void **state)
{
    (void)state;
    char url[64];

    snprintf(url, sizeof url, "etcd://%s", start_hosts(&plain, 1));
    hf_client *client;
    assert_status(HF_OK, hf_open(&client, url, NULL, NULL));
    hf_lock *lock = must_mutex(client, "slow", NULL);
    must_acquire(lock, WAIT_MS);
    delay(hosts[0], 1250);
    sleep_ms(35000);
    assert_true(hf_left(lock) > 0);
    proxy_clear(hosts[0]);
    hf_free(lock);
    hf_close(client, WAIT_MS);
}

/* Returns a client whose slowest recent call has taken this long, and whose last one was quick. */
static hf_client *open_with_a_slow_reply(int host_count, int64_t slow_ms)
{
    hf_client *client = open_url(6000, "etcd://%s" QUIET, start_hosts(&plain, host_count));

    for (int i = 0; i < host_count; i++)
        delay(hosts[i], slow_ms / 2);
    held_mutex(client, "slow");
    for (int i = 0; i < host_count; i++)
        proxy_clear(hosts[i]);
    held_mutex(client, "quick");
    return client;
}

static void crowd_must_enter_at_once(hf_client *client)
{
    acquirer callers[24];

    for (int i = 0; i < 24; i++) {
        char name[16];
        snprintf(name, sizeof name, "crowd/%d", i);
        acquirer_start(&callers[i], mutex_of(client, name), HF_NOWAIT, -1);
    }
    for (int i = 0; i < 24; i++)
        acquirer_join(&callers[i]);
    for (int i = 0; i < 24; i++)
        assert_status(HF_OK, callers[i].status);
}

/* The silence is longer than a first try, which is a third of the timeout. */
static void a_crowd_on_a_slow_link_keeps_its_connection(void **state)
{
    hf_client *client = open_with_a_slow_reply(1, 1500);
    int64_t    accepted = proxy_get_stats(hosts[0]).accepted;

    (void)state;
    delay(hosts[0], 1200);
    crowd_must_enter_at_once(client);
    assert_int_equal(proxy_get_stats(hosts[0]).accepted, accepted);
}

static void a_crowd_leaves_a_silent_host_in_time(void **state)
{
    hf_client *client = open_with_a_slow_reply(2, 1900);

    (void)state;
    proxy_add(hosts[proxy_get_stats(hosts[0]).connections == 0], &(proxy_rule){.way = PROXY_UP, .what = PROXY_SWALLOW});
    crowd_must_enter_at_once(client);
}

static bool start_servers(void)
{
    char settings[7000];

    if (!etcd_start(&plain, ".", &(etcd_setup){0}))
        return false;
    certs_create(plain.folder);
    snprintf(settings, sizeof settings, "client-transport-security: {cert-file: '%s', key-file: '%s'}\n",
             certs_path("good.pem"), certs_path("good.key"));
    return etcd_start(&secure, ".", &(etcd_setup){.settings = settings, .tls = true});
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(an_open_with_tls_goes_on_while_replies_arrive, end_case),
        cmocka_unit_test_teardown(silent_hosts_leave_time_for_the_last, end_case),
        cmocka_unit_test_teardown(a_near_host_that_fails_gives_way_to_a_distant_one, end_case),
        cmocka_unit_test_teardown(a_check_and_a_break_go_on_while_replies_arrive, end_case),
        cmocka_unit_test_teardown(a_slow_renewal_counts, end_case),
        cmocka_unit_test_teardown(a_crowd_on_a_slow_link_keeps_its_connection, end_case),
        cmocka_unit_test_teardown(a_crowd_leaves_a_silent_host_in_time, end_case),
    };
    int failed = start_servers() ? cmocka_run_group_tests(tests, NULL, NULL) : 2;

    etcd_end(&secure);
    etcd_end(&plain);
    return failed;
}

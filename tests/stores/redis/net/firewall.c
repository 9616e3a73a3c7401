/* SPDX-License-Identifier: MIT */
/*
 * A firewall forgets established connections: it drops their packets silently, but admits new connections. Calls
 * must still succeed within their timeout, and waiters must not miss a release.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "lib/netbox.h"
#include "stores/redis/helpers.h"

#define LONG_LEASE_MS 300000 /* so that no renewal or retry uncovers the dead connection */

static netbox       *box;
static redis_server *server;

/* Drops all packets that the server sends on Holdfast's current connections. */
static void forget_connections(void)
{
    char *save = NULL, *list = strdup(redis_text(server, "CLIENT LIST TYPE normal")), command[400];
    int   forgotten = 0;

    for (int i = 0; i < 2; i++) {
        for (char *line = strtok_r(list, "\n", &save); line; line = strtok_r(NULL, "\n", &save)) {
            const char *addr = strstr(line, " addr=");
            if (!addr || !strstr(line, "name=holdfast"))
                continue;
            snprintf(command, sizeof(command),
                     "PATH=/usr/sbin:/sbin:/usr/bin:/bin nsenter --net=%s ip rule add pref 10 ipproto tcp dport %d "
                     "blackhole 2>&1",
                     netbox_path(box, 0), atoi(strchr(addr, ':') + 1));
            forgotten += system(command) == 0;
        }
        free(list);
        list = strdup(redis_text(server, "CLIENT LIST TYPE pubsub"));
    }
    free(list);
    assert_true(forgotten > 0);
}

static void calls_succeed_after_a_firewall_forgot_the_connection(void **state)
{
    hf_client *client = must_connect(test_url, 3000, 0);
    hf_lock   *lock = must_mutex(client, "forgotten", NULL);
    hf_error   err;

    (void)state;
    for (int i = 0; i < 2; i++) {
        must_acquire(lock, 1000);
        must_release(lock);
        forget_connections();
        int64_t from = now_ms();
        assert_status_err(HF_OK, hf_acquire(lock, HF_NOWAIT, NULL, &err), &err);
        print_message("acquired after %lld ms\n", (long long)(now_ms() - from));
        forget_connections();
        assert_status_err(HF_OK, hf_release(lock, &err), &err);
    }
    hf_free(lock);
    must_close(client);
}

/* The waiter sends nothing, so only TCP keepalives can reveal that its subscription is dead. */
static void a_waiter_resubscribes_after_a_firewall_forgot_the_connection(void **state)
{
    hf_client *client = must_connect(test_url, 3000, LONG_LEASE_MS), *other;
    hf_lock   *waiting = must_mutex(client, "missed", NULL), *held;
    acquirer   a;

    (void)state;
    other = must_connect(test_url, 3000, LONG_LEASE_MS);
    held = must_mutex(other, "missed", NULL);
    must_acquire(held, 1000);
    acquirer_start(&a, waiting, 60000, 0);
    must_wait_for_waiters(client, "missed", 1);
    assert_soon(redis_channels(server) > 0);
    sleep_ms(300);
    redis_reset_stats(server);
    forget_connections();
    assert_soon(redis_calls(server, "subscribe") > 0);
    int64_t released_us = now_us();
    must_release(held);
    acquirer_join(&a);
    assert_status_err(HF_OK, a.status, &a.err);
    print_message("acquired %lld ms after the release\n", (long long)(a.entered_us - released_us) / 1000);
    assert_true(a.entered_us - released_us < 3000000);
    hf_free(held);
    hf_free(waiting);
    must_close(client);
    must_close(other);
}

static int stop_server(void **state)
{
    (void)state;
    store_end();
    redis_end(server);
    netbox_end(box);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(calls_succeed_after_a_firewall_forgot_the_connection),
        cmocka_unit_test(a_waiter_resubscribes_after_a_firewall_forgot_the_connection),
    };

    box = netbox_start(1);
    if (!box)
        return 1;
    server = redis_start(&(redis_setup){.host = netbox_address(box, 0), .netns = netbox_fd(box, 0)});
    store_begin(redis_url(server));
    return cmocka_run_group_tests(tests, NULL, stop_server);
}

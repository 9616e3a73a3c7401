/* SPDX-License-Identifier: MIT */
/*
 * A firewall forgets connections: it drops their packets silently, but lets new connections pass. Routing rules in
 * the test's own network namespace act as the firewall.
 */
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>

#include "fixture.h"
#include "lib/netbox.h"

#define FDS 1024

static int port_of(int fd, int (*name)(int, struct sockaddr *, socklen_t *))
{
    struct sockaddr_in address;
    socklen_t          len = sizeof address;

    if (name(fd, (struct sockaddr *)&address, &len) != 0 || address.sin_family != AF_INET)
        return -1;
    return ntohs(address.sin_port);
}

static void ip(const char *format, int from, int to)
{
    char command[200];

    snprintf(command, sizeof command, format, from, to);
    assert_int_equal(system(command), 0);
}

/* Drops the packets of all current connections from this process to the server. */
static void forget(void)
{
    int count = 0;

    for (int fd = 3; fd < FDS; fd++) {
        int port = port_of(fd, getsockname);
        if (port_of(fd, getpeername) != server.port)
            continue;
        ip("ip rule add pref 50 ipproto tcp sport %d dport %d blackhole", port, server.port);
        ip("ip rule add pref 50 ipproto tcp sport %d dport %d blackhole", server.port, port);
        count++;
    }
    assert_true(count > 0);
}

static void a_no_wait_acquire_succeeds_on_a_new_connection(void **state)
{
    (void)state;
    hf_client *client = open_at(server.port, "", 0, 6000);
    hf_lock   *locks[] = {must_mutex(client, "forgotten", NULL), must_semaphore(client, "forgotten-permits", 2, NULL)};

    for (int i = 0; i < 2; i++) {
        must_acquire(locks[i], HF_NOWAIT);
        must_release(locks[i]);
        forget();
        must_acquire(locks[i], HF_NOWAIT);
        must_release(locks[i]);
        hf_free(locks[i]);
    }
    close_client(client);
}

static void a_waiter_sees_the_release_on_a_new_connection(void **state)
{
    (void)state;
    hf_client *holder = open_at(server.port, "session=120s", 0, 4000), *client;
    hf_lock   *held = must_mutex(holder, "waits", NULL), *lock;
    acquirer   a = {0};

    must_acquire(held, HF_NOWAIT);
    client = open_at(server.port, "session=120s", 0, 4000);
    lock = must_mutex(client, "waits", NULL);
    acquirer_start(&a, lock, 30000, 0); /* pings alone would show it after 80 s */
    must_reach(holder, "waits", 1, 1);
    forget();
    hf_release(held, NULL); /* may be delivered later, since this connection is dead too */
    acquirer_join(&a);
    assert_status(HF_OK, a.status);
    hf_free(held);
    hf_free(lock);
    close_client(client);
    close_client(holder);
}

static int setup(void **state)
{
    (void)state;
    ip("ip rule add pref 100 lookup local && ip rule del pref 0", 0, 0); /* lets our rules come first */
    return zk_server_start(&server, "server", 0) ? 0 : -1;
}

static int teardown(void **state)
{
    (void)state;
    zk_server_stop(&server);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_no_wait_acquire_succeeds_on_a_new_connection),
        cmocka_unit_test(a_waiter_sees_the_release_on_a_new_connection),
    };
    netbox *box = netbox_start(0);
    int     failed;

    if (box == NULL)
        return 1;
    failed = cmocka_run_group_tests(tests, setup, teardown);
    netbox_end(box);
    return failed;
}

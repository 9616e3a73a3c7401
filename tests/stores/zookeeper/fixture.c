/* SPDX-License-Identifier: MIT */
/* See fixture.h. */
#include "fixture.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

zk_server  server;
proxy     *server_proxy;
zhandle_t *raw;

proxy *start_proxy(int port)
{
    char upstream[40];

    snprintf(upstream, sizeof upstream, "127.0.0.1:%d", port);
    return proxy_start(upstream);
}

proxy *start_far_proxy(int port, int64_t each_way_ms)
{
    proxy *p = start_proxy(port);

    proxy_add(p, &(proxy_rule){.way = PROXY_UP, .what = PROXY_DELAY, .delay_ms = each_way_ms});
    proxy_add(p, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_DELAY, .delay_ms = each_way_ms});
    return p;
}

void net_partition(proxy *p)
{
    proxy_add(p, &(proxy_rule){.way = PROXY_UP, .what = PROXY_HOLD});
    proxy_add(p, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_HOLD});
}

void net_heal(proxy *p)
{
    proxy_clear(p);
    proxy_release(p);
}

void net_drop_replies(proxy *p)
{
    proxy_add(p, &(proxy_rule){.way = PROXY_DOWN, .what = PROXY_SWALLOW});
}

void net_heal_and_reset(proxy *p)
{
    proxy_clear(p); /* first, or a new connection could lose its handshake and hang for most of a session */
    proxy_drop(p, PROXY_RST);
}

hf_client *open_at(int port, const char *options, int64_t watchdog_ms, int64_t timeout_ms)
{
    hf_client *client;
    hf_error   err;
    char       url[200];

    if (timeout_ms == 0)
        timeout_ms = SERVER_TIMEOUT_MS;
    snprintf(url, sizeof url, "zookeeper://127.0.0.1:%d/faults?%s", port, options);
    if (hf_open(&client, url, HF_CLIENT_OPTIONS(.watchdog_ms = watchdog_ms, .server_timeout_ms = timeout_ms), &err) !=
        HF_OK)
        fail_msg("%s: %s", url, err.text);
    return client;
}

hf_client *open_via_proxy(const char *options)
{
    return open_at(proxy_port(server_proxy), options, 0, 0);
}

hf_client *open_directly(const char *options)
{
    return open_at(server.port, options, 0, 0);
}

void close_client(hf_client *client)
{
    assert_status(HF_OK, hf_close(client, 30000));
}

/* A second handle takes the session over and closes it. The client may take it back first, so this repeats until the
 * session is gone. */
int64_t raw_expire(hf_client *client, int port)
{
    clientid_t id;

    id.client_id = raw_session_key(client, id.passwd);
    for (int i = 0; i < 50 && id.client_id != 0; i++) {
        zhandle_t *twin = raw_open(port, 60000, &id);
        if (twin == NULL)
            return i > 0 ? id.client_id : 0;
        zookeeper_close(twin);
    }
    return 0;
}

hf_snapshot stats_of(hf_client *client)
{
    hf_snapshot stats = {.size = sizeof stats};

    assert_status(HF_OK, hf_stats(client, &stats));
    return stats;
}

int run_once(hf_client *client, const char *name, const hf_once_options *once)
{
    hf_lock *lock;
    hf_error err;
    int      status;

    assert_status_err(HF_OK, hf_once(&lock, client, name, once != NULL ? once : FOR_A_DAY(), NULL, &err), &err);
    status = hf_acquire(lock, 20000, NULL, NULL);
    if (status == HF_OK)
        assert_status_err(HF_OK, hf_complete(lock, name, strlen(name), &err), &err);
    hf_free(lock);
    return status;
}

/* The socket stays open until the program exits. */
int closed_port(const char *address, int port)
{
    struct sockaddr_in bound = {.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    socklen_t          len = sizeof bound;
    int                fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    assert_int_equal(inet_pton(AF_INET, address, &bound.sin_addr), 1);
    assert_int_equal(bind(fd, (struct sockaddr *)&bound, len), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&bound, &len), 0);
    return ntohs(bound.sin_port);
}

const char *folder_of(const char *name)
{
    static char path[200];

    snprintf(path, sizeof path, "/faults/%s", name);
    return path;
}

int fixture_setup(void **state)
{
    char here[3000], dir[3100];

    (void)state;
    if (getcwd(here, sizeof here) == NULL)
        return -1;
    zoo_set_debug_level(0);
    snprintf(dir, sizeof dir, "%s/server", here);
    if (!zk_server_start(&server, dir, 0))
        return -1;
    server_proxy = start_proxy(server.port);
    raw = raw_open(server.port, 60000, NULL);
    return raw != NULL ? 0 : -1;
}

int fixture_teardown(void **state)
{
    (void)state;
    zookeeper_close(raw);
    proxy_end(server_proxy);
    zk_server_stop(&server);
    return 0;
}

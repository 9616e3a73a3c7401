/* SPDX-License-Identifier: MIT */
/* One Redis server behind one proxy. See fixture.h. */
#include "fixture.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

redis_server *server;
proxy        *server_proxy;

static char url_via_proxy[64];

int fixture_start(void **state)
{
    (void)state;
    server = redis_start(NULL);
    server_proxy = proxy_start(redis_upstream(server));
    store_begin(redis_url(server));
    snprintf(url_via_proxy, sizeof(url_via_proxy), "redis://127.0.0.1:%d", proxy_port(server_proxy));
    return 0;
}

int fixture_stop(void **state)
{
    (void)state;
    store_end();
    proxy_end(server_proxy);
    redis_end(server);
    return 0;
}

/* A failed test can leave the server in any state. */
static bool server_is_usable(void)
{
    if (redis_exited(server))
        return false;
    redis_cont(server);
    redisReply *reply = redis_query(server, "CONFIG GET maxmemory");
    bool        ok =
        reply && reply->type == REDIS_REPLY_ARRAY && reply->elements == 2 && strcmp(reply->element[1]->str, "0") == 0;
    if (reply)
        freeReplyObject(reply);
    return ok && strstr(redis_text(server, "INFO replication"), "role:master") != NULL;
}

int fixture_reset(void **state)
{
    (void)state;
    proxy_refuse(server_proxy, false);
    proxy_clear(server_proxy);
    proxy_drop(server_proxy, PROXY_RST);
    if (!server_is_usable()) {
        redis_set_args(server, NULL);
        redis_restart(server);
    }
    redis_text(server, "CLIENT UNPAUSE");
    redis_text(server, "CONFIG SET requirepass %s", "");
    redis_do(server, "FLUSHALL");
    redis_do(server, "SCRIPT FLUSH");
    redis_reset_stats(server);
    return 0;
}

/* ---- clients ---- */

const char *proxied_url(void)
{
    return url_via_proxy;
}

hf_client *open_proxied_with(int64_t watchdog_ms)
{
    return must_connect(url_via_proxy, TIMEOUT_MS, watchdog_ms);
}

hf_client *open_proxied(void)
{
    return open_proxied_with(0);
}

/* ---- assertions ---- */

void must_be_free(const char *name)
{
    hf_client *client = must_open();

    must_hold(client, name, 0, 0);
    must_close(client);
}

void must_become_free(const char *name)
{
    hf_client *client = must_open();

    assert_soon(must_list(client, name)->total == 0);
    must_close(client);
}

void must_be_acquirable(int kind, const char *name)
{
    hf_client *client = must_open();
    hf_lock   *lock = lock_of_kind(client, conflicting(kind), name, 0);

    must_acquire(lock, SOON_MS);
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

void must_not_leak(int fds, int threads)
{
    assert_soon(fds_open() <= fds);
    assert_soon(threads_running() <= threads);
}

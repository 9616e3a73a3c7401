/* SPDX-License-Identifier: MIT */
/* One Redis server behind one proxy. See fixture.h. */
#include "fixture.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

redis_server      *server;
proxy             *server_proxy;
const char *const *bed_args;

const char *const kind_names[KIND_COUNT] = {"mutex", "fair mutex", "writer", "reader", "semaphore"};

static char url_via_proxy[64];

int fixture_start(void **state)
{
    (void)state;
    server = redis_start(&(redis_setup){.args = bed_args});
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
    if (redis_gone(server))
        return false;
    redis_cont(server);
    redisReply *reply = redis_ask(server, "CONFIG GET maxmemory");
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
        redis_change(server, bed_args);
        redis_again(server);
    }
    redis_text(server, "CLIENT UNPAUSE");
    redis_text(server, "CONFIG SET requirepass %s", "");
    redis_do(server, "FLUSHALL");
    redis_do(server, "SCRIPT FLUSH");
    redis_forget(server);
    return 0;
}

/* ---- clients ---- */

const char *proxied_url(void)
{
    return url_via_proxy;
}

hf_client *open_proxied_with(int64_t watchdog_ms)
{
    hf_client *client;
    hf_error   err;
    int        status = hf_open(&client, url_via_proxy,
                                HF_CLIENT_OPTIONS(.server_timeout_ms = TIMEOUT_MS, .watchdog_ms = watchdog_ms), &err);

    assert_status_err(HF_OK, status, &err);
    return client;
}

hf_client *open_proxied(void)
{
    return open_proxied_with(0);
}

int thru_rule(int way_of, int what, int times)
{
    return proxy_add(server_proxy, &(proxy_rule){.way = way_of, .what = what, .times = times});
}

hf_lock *lock_of_kind(hf_client *client, int kind, const char *name, int64_t lease_ms)
{
    const hf_options *o = HF_OPTIONS(.lease_ms = lease_ms, .fair = kind == KIND_FAIR);

    switch (kind) {
    case KIND_WRITER:
        return must_writer(client, name, o);
    case KIND_READER:
        return must_reader(client, name, o);
    case KIND_SEMAPHORE:
        return must_semaphore(client, name, 1, o);
    default:
        return must_mutex(client, name, o);
    }
}

/* ---- assertions ---- */

static int count_on(hf_client *client, const char *name)
{
    return must_list(client, name)->total;
}

void must_be_free_within(const char *name, int64_t wait_ms)
{
    hf_client *client = must_open();
    int64_t    until = now_ms() + wait_ms;

    while (count_on(client, name) != 0 && now_ms() < until)
        sleep_ms(5);
    const seen_claims *seen = must_list(client, name);
    if (seen->total != 0)
        print_error("%s: %d held and %d waiting after %lld ms; left %lld ms\n", name, seen->held, seen->waiting,
                    (long long)wait_ms, (long long)seen->of[0].left_ms);
    assert_int_equal(seen->total, 0);
    must_close(client);
}

void must_be_had_within(int kind, const char *name, int64_t wait_ms)
{
    hf_client *client = must_open();
    hf_lock   *lock = lock_of_kind(client, kind == KIND_READER ? KIND_WRITER : kind, name, 0);

    must_acquire(lock, wait_ms);
    must_release(lock);
    hf_free(lock);
    must_close(client);
}

void must_not_leak(int fds, int threads)
{
    for (int i = 0; i < 400 && (fds_open() > fds || threads_running() > threads); i++)
        sleep_ms(5);
    assert_true(fds_open() <= fds);
    assert_true(threads_running() <= threads);
}

/* SPDX-License-Identifier: MIT */
/* See listener_fixture.h. */
#include "listener_fixture.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include <cmocka.h>

#include "base/id.h"
#include "base/time/clock.h"
#include "base/url/url.h"

#define SLOWDOWN 20
#define BARRIER "barrier"
#define LONG_MS 20000 /* far longer than any step takes */

static _Atomic int64_t jumped_us;
static _Atomic int     slowdown = SLOWDOWN;

static int64_t real_us(void)
{
    struct timespec t;

    clock_gettime(CLOCK_BOOTTIME, &t);
    return (int64_t)t.tv_sec * HF_US_PER_S + t.tv_nsec / 1000;
}

static int64_t jumping_us(void)
{
    return real_us() / slowdown + jumped_us;
}

void clock_use_real_speed(void)
{
    slowdown = 1;
}

void clock_jump_ms(int64_t ms)
{
    jumped_us += ms * HF_US_PER_MS;
}

int64_t real_ms(void)
{
    return real_us() / HF_US_PER_MS;
}

int64_t cpu_ms(void)
{
    struct timespec t;

    clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

void sleep_ms(int64_t ms)
{
    struct timespec t = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000};

    nanosleep(&t, NULL);
}

/* ---- recording posts ---- */

static void record_post(fixture *f)
{
    f->last_thread = pthread_self();
    pthread_cond_broadcast(&f->posted);
}

static void post(void *core, const char *name, size_t len)
{
    fixture *f = core;

    pthread_mutex_lock(&f->mutex);
    if (name == NULL)
        f->broadcasts++;
    else if (len == strlen(BARRIER) && memcmp(name, BARRIER, len) == 0)
        f->barrier_seen = true;
    else
        f->names++;
    if (name != NULL && len < sizeof f->last_name) {
        memcpy(f->last_name, name, len);
        f->last_name[len] = '\0';
    }
    record_post(f);
    pthread_mutex_unlock(&f->mutex);
}

static void post_claim(void *core, const hf_id *claim)
{
    fixture *f = core;

    pthread_mutex_lock(&f->mutex);
    f->claims++;
    f->last_claim = *claim;
    record_post(f);
    pthread_mutex_unlock(&f->mutex);
}

int fixture_posts(fixture *f)
{
    int posts;

    pthread_mutex_lock(&f->mutex);
    posts = f->broadcasts + f->names + f->claims;
    pthread_mutex_unlock(&f->mutex);
    return posts;
}

bool fixture_await(fixture *f, int posts)
{
    int64_t until_ms = real_ms() + LONG_MS;

    while (fixture_posts(f) < posts && real_ms() < until_ms)
        sleep_ms(1);
    return fixture_posts(f) >= posts;
}

void fixture_reset_posts(fixture *f)
{
    pthread_mutex_lock(&f->mutex);
    f->broadcasts = f->names = f->claims = 0;
    f->last_name[0] = '\0';
    pthread_mutex_unlock(&f->mutex);
}

/* ---- the fixture ---- */

void fixture_open(fixture *f, redis_server *server, const char *options, bool direct)
{
    static const hf__clock clock = {.now_us = jumping_us};
    hf__buffer             own = {0};
    hf_error               err;
    hf_url                 url;
    char                   text[256];

    memset(f, 0, sizeof *f);
    hf__clock_replace(&clock);
    pthread_mutex_init(&f->mutex, NULL);
    pthread_cond_init(&f->posted, NULL);
    f->server = server;
    f->proxy = direct ? NULL : proxy_start(redis_upstream(server));
    f->env = (hf_store_env){.core = f,
                            .post = post,
                            .post_claim = post_claim,
                            .host = "host",
                            .program = "test",
                            .server_timeout_ms = slowdown == 1 ? LONG_MS : SERVER_TIMEOUT_MS};
    assert_true(hf__id_random(&f->env.client));
    snprintf(text, sizeof text, "redis://127.0.0.1:%d%s%s", direct ? redis_port(server) : proxy_port(f->proxy),
             options[0] != '\0' ? "?" : "", options);
    assert_int_equal(hf__url_parse(&url, text, &err), HF_OK);
    assert_int_equal(hf__redis_config_read(&f->config, &url, &f->env, &err), HF_OK);
    hf__url_finish(&url);
    assert_true(hf__layout_own_channel(&own, &f->env.client));
    snprintf(f->channel, sizeof f->channel, "%s", own.bytes);
    hf__buffer_finish(&own);
    assert_true(hf__endpoint_init(&f->endpoint, f->config.hosts, f->config.host_count));
    assert_int_equal(hf__event_loop_open(&f->loop, "hf-redis", &err), HF_OK);
    assert_int_equal(hf__listener_open(&f->listener, &f->config, &f->endpoint, &f->env, f->loop, NULL, &err), HF_OK);
}

void fixture_close(fixture *f)
{
    hf__listener_close(f->listener);
    hf__event_loop_close(f->loop);
    hf__endpoint_finish(&f->endpoint);
    hf__redis_config_finish(&f->config);
    proxy_end(f->proxy);
    pthread_cond_destroy(&f->posted);
    pthread_mutex_destroy(&f->mutex);
    hf__clock_replace(NULL);
    slowdown = SLOWDOWN;
}

hf_claim claim_refused(const fixture *f, const char *name, enum hf__listen_on listen_on)
{
    hf_claim claim = {.name = name, .name_len = strlen(name), .mode = HF_MODE_EXCLUSIVE};

    assert_true(hf__id_random(&claim.id));
    claim.cookie = hf__redis_cookie_make(listen_on, hf__listener_event_count(f->listener), 0);
    return claim;
}

bool fixture_await_channels(fixture *f, int64_t channels, int64_t wait_ms)
{
    int64_t until_ms = real_ms() + wait_ms;

    while (redis_channels(f->server) != channels) {
        if (real_ms() > until_ms)
            return false;
        sleep_ms(10);
    }
    return true;
}

/* Messages arrive in order, so all earlier posts have been made when the barrier message is seen. */
void fixture_await_subscribed(fixture *f)
{
    int64_t until_ms = real_ms() + LONG_MS;

    f->barrier_seen = false;
    for (; redis_int(f->server, "PUBLISH %s n" BARRIER, f->channel) != 1; sleep_ms(1))
        assert_true(real_ms() < until_ms);
    for (; !f->barrier_seen; sleep_ms(1))
        assert_true(real_ms() < until_ms);
    assert_true(fixture_posts(f) >= 1);
    fixture_reset_posts(f);
}

void publish(fixture *f, const char *kind, const char *what)
{
    redis_do(f->server, "PUBLISH %s %s%s", f->channel, kind, what);
}

void publish_claim(fixture *f, const hf_claim *claim)
{
    char owner[HF__OWNER_TEXT];

    hf__layout_owner(&f->env.client, claim, owner);
    publish(f, "c", owner + HF__UUID_TEXT);
}

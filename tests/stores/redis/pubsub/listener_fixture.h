/* SPDX-License-Identifier: MIT */
/*
 * The fixture for tests of the listener: a server behind a proxy, an event loop, and a fake core that records each
 * post.
 */
#ifndef HF_TESTS_REDIS_LISTENER_FIXTURE_H
#define HF_TESTS_REDIS_LISTENER_FIXTURE_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "lib/proxy.h"
#include "lib/redis_server.h"
#include "stores/net/event_loop.h"
#include "stores/redis/protocol/config.h"
#include "stores/redis/protocol/layout.h"
#include "stores/redis/pubsub/listener.h"

#define SERVER_TIMEOUT_MS 1500 /* on the slow clock */

typedef struct fixture {
    redis_server    *server;
    proxy           *proxy;
    hf__redis_config config;
    hf__endpoint     endpoint;
    hf_store_env     env;
    hf__event_loop  *loop;
    hf__listener    *listener;
    char             channel[80]; /* the client's own channel */

    pthread_mutex_t mutex; /* guards the fields below */
    pthread_cond_t  posted;
    atomic_int      broadcasts, names, claims; /* numbers of posts */
    char            last_name[64];
    hf_id           last_claim;
    pthread_t       last_thread;
    atomic_bool     barrier_seen;
} fixture;

/* `options` is the URL's query string. `direct` bypasses the proxy. Fixtures may share a server. */
void fixture_open(fixture *f, redis_server *server, const char *options, bool direct);
void fixture_close(fixture *f);

/* Returns a claim in the state that a refusal leaves. */
hf_claim claim_refused(const fixture *f, const char *name, enum hf__listen_on listen_on);

/* Waits until there have been `posts` posts since fixture_reset_posts(). Returns false on timeout. */
bool fixture_await(fixture *f, int posts);
int  fixture_posts(fixture *f);
void fixture_reset_posts(fixture *f);

/* Waits until the server has this many channels. Returns false after wait_ms. */
bool fixture_await_channels(fixture *f, int64_t channels, int64_t wait_ms);

/* Waits until the subscriptions that the server has are confirmed and posted, then resets the counts. */
void fixture_await_subscribed(fixture *f);

/* Publish on the client's own channel, as a script would. */
void publish(fixture *f, const char *kind, const char *what);
void publish_claim(fixture *f, const hf_claim *claim);

/* The library's clock runs at 1/20 of real time, so that a busy machine triggers none of the listener's timeouts. Call
 * this before fixture_open() to run that fixture at real speed. */
void clock_use_real_speed(void);

/* Advances the library's clock, for all fixtures of the process. */
void    clock_jump_ms(int64_t ms);
void    sleep_ms(int64_t ms);
int64_t real_ms(void); /* the clock, without jumps */
int64_t cpu_ms(void);  /* CPU time of this process */

#endif

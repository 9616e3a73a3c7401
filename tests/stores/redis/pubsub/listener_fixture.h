/* SPDX-License-Identifier: MIT */
/*
 * The news of the Redis store by itself: a server of our own behind a proxy, the store's pump, and in place of the core
 * a book in which every post is noted.
 */
#ifndef HF_TESTS_REDIS_LISTENER_FIXTURE_H
#define HF_TESTS_REDIS_LISTENER_FIXTURE_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

#include "lib/proxy.h"
#include "lib/redis_server.h"
#include "stores/redis/connection/event_loop.h"
#include "stores/redis/protocol/config.h"
#include "stores/redis/protocol/layout.h"
#include "stores/redis/pubsub/listener.h"

typedef struct fixture {
    redis_server    *server;
    proxy           *proxy;
    hf__redis_config config;
    hf__endpoint     endpoint;
    hf_store_env     env;
    hf__event_loop  *loop;
    hf__listener    *listener;
    char             channel[80]; /* our own */

    pthread_mutex_t mutex; /* of the book */
    pthread_cond_t  posted;
    int             broadcasts, names, claims; /* posts */
    char            last_name[64];
    hf_id           last_claim;
    pthread_t       last_thread;
} fixture;

/* `options` come after the "?" of the URL; `direct`: without the proxy. The server may be one that is shared. */
void fixture_open(fixture *f, redis_server *server, const char *options, bool direct);
void fixture_close(fixture *f);

/* A claim as an attempt's verdict leaves it: refused just now. */
hf_claim claim_refused(const fixture *f, const char *name, enum hf__listen_on listen_on);

/* Waits for so many posts in all since room_forget(); false: ten seconds were not enough. */
bool fixture_await(fixture *f, int posts);
int  fixture_posts(fixture *f);
void fixture_reset_posts(fixture *f);

/* Waits until the server has so many channels; false: not within wait_ms. */
bool fixture_await_channels(fixture *f, int64_t channels, int64_t wait_ms);

/* Waits until our own channel is subscribed, and what that posts is posted. */
void fixture_await_subscribed(fixture *f);

/* What a script would publish. */
void publish(fixture *f, const char *kind, const char *what);
void publish_claim(fixture *f, const hf_claim *claim);

/* Our clock goes on by so much at once. All rooms of the process have the same. */
void    clock_jump_ms(int64_t ms);
void    sleep_ms(int64_t ms);
int64_t real_ms(void); /* the clock, without jumps */
int64_t cpu_ms(void);  /* of this process */

#endif

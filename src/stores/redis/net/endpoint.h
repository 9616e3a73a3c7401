/* SPDX-License-Identifier: MIT */
/*
 * Where one server is, as it is known now: its hosts, any of which may be it. For a plain URL that is what the URL
 * says, for ever. Where others tell (Sentinels, the nodes of a cluster) it changes while connections are made, so who
 * connects takes the list as it stands and keeps it until he is done.
 *
 * Locks: at->mutex, for moments, under any other, and never while doubted() is called.
 */
#ifndef HF_REDIS_ENDPOINT_H
#define HF_REDIS_ENDPOINT_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

#include "stores/redis/protocol/config.h"

/* A list that does not change; it lives as long as somebody has it. Empty: a socket's path, which stands in the
 * config. */
typedef struct hf__hosts {
    atomic_uint    refs;
    size_t         count;
    hf__redis_host list[];
} hf__hosts;

/* Copies; to be left. NULL: no memory. */
hf__hosts *hf__hosts_new(const hf__redis_host *list, size_t count);
void       hf__hosts_unref(hf__hosts *hosts); /* NULL is allowed */

typedef struct hf__endpoint {
    pthread_mutex_t mutex;
    hf__hosts      *hosts;

    /* Somebody could not connect to these hosts, lost the connection to them, or was told there that it is not the
     * place. From any thread, perhaps with locks of a connection held, so that it may only note and wake. May be NULL.
     * Set before the first connection is made. */
    void (*on_stale)(void *arg, const hf__hosts *hosts);

    /* Others tell where it is, so it may be told anew while nobody can connect: commands then wait for that until their
     * deadlines. `why`: the failure of the last connection, or "". Writes what to say of a command whose time is over
     * meanwhile. As doubted(), and with what it needs of memory on the stack. NULL: a place that stays, where nobody
     * waits. */
    void (*describe_outage)(void *arg, const char *cause, char *text, size_t size);
    void *arg;
} hf__endpoint;

/* False: no memory, and nothing to finish. */
bool hf__endpoint_init(hf__endpoint *endpoint, const hf__redis_host *list, size_t count);
void hf__endpoint_finish(hf__endpoint *endpoint);

/* As it is known now; to be left. */
hf__hosts *hf__endpoint_hosts(hf__endpoint *endpoint);

/* From now on it is here. Takes `hosts` over. */
void hf__endpoint_set(hf__endpoint *endpoint, hf__hosts *hosts);

void hf__endpoint_mark_stale(hf__endpoint *endpoint, const hf__hosts *hosts);

#endif

/* SPDX-License-Identifier: MIT */
/*
 * The current addresses of one server. With a plain URL they never change. With Sentinels or a cluster they can
 * change at any time, so each connection holds a reference to the list that it started with.
 *
 * Locks: endpoint->mutex is held briefly, may be taken under any other lock, and is never held during on_stale().
 */
#ifndef HF_REDIS_ENDPOINT_H
#define HF_REDIS_ENDPOINT_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>

#include "stores/redis/net/handshake.h"
#include "stores/redis/protocol/config.h"

/* An immutable, reference-counted list of hosts. It is empty for a Unix socket, whose path is in the config. */
typedef struct hf__hosts {
    atomic_uint   refs;
    size_t        count;
    hf__host_port list[];
} hf__hosts;

/* Copies the list and returns one reference, or NULL if out of memory. */
hf__hosts *hf__hosts_new(const hf__host_port *list, size_t count);
void       hf__hosts_unref(hf__hosts *hosts); /* NULL is allowed */

/* What the client knows about a master's replicas. */
typedef struct hf__replicas {
    atomic_bool          are_connected;    /* by the latest census or script */
    atomic_bool          are_hidden;       /* from scripts, so that each write needs a census */
    atomic_int           awaited;          /* by the next WAIT */
    atomic_int_least64_t confirmed_offset; /* of the latest write that a replica has confirmed to this client */
} hf__replicas;

void hf__replicas_note(hf__replicas *replicas, const hf__census *census);

typedef struct hf__endpoint {
    pthread_mutex_t mutex;
    hf__hosts      *hosts;

    /* What all connections know about the server. */
    char                 run_id[sizeof((hf__server_info *)0)->run_id]; /* guarded by the mutex */
    atomic_int_least64_t restarted_us; /* when it started at the latest, if it has replaced another; else 0 */
    hf__replicas         replicas;

    /* Called when a connection to these hosts failed or reached the wrong server. It runs on any thread, possibly
     * under a multiplexer's or listener's mutex, so it may only set a flag and wake a thread. Set it before the
     * first connection. May be NULL. */
    void (*on_stale)(void *arg, const hf__hosts *hosts);

    /* If this is set, a new address may be announced during an outage, and commands wait for one until their
     * deadlines. It writes the error message for a command that times out. `cause` is the last connection error, or
     * "". It has the restrictions of on_stale() and must not allocate. If it is NULL, commands fail at once. */
    void (*describe_outage)(void *arg, const char *cause, char *text, size_t size);
    void *arg;
} hf__endpoint;

/* Returns false if out of memory, with nothing to clean up. */
bool hf__endpoint_init(hf__endpoint *endpoint, const hf__host_port *list, size_t count);
void hf__endpoint_finish(hf__endpoint *endpoint);

/* Returns a reference to the current hosts. */
hf__hosts *hf__endpoint_hosts(hf__endpoint *endpoint);

/* Replaces the hosts, taking over the caller's reference. */
void hf__endpoint_set(hf__endpoint *endpoint, hf__hosts *hosts);

/* Call when a connection for commands has opened. */
void hf__endpoint_note_server(hf__endpoint *endpoint, const hf__server_info *info);

void hf__endpoint_set_stale(hf__endpoint *endpoint, const hf__hosts *hosts);

#endif

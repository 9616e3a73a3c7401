/* SPDX-License-Identifier: MIT */
/*
 * The settings in a Redis URL: the server's address, the credentials and the layout of locks.
 *
 *      redis://[user[:password]@]host[:port][/db]
 *      redis+unix:///path/of/the/socket[?db=n]
 *      redis-sentinel://[user[:password]@]sentinel[:port][,sentinel[:port]...]/name-of-the-master[?db=n]
 *      redis-cluster://[user[:password]@]node[:port][,node[:port]...]
 *
 * In a Sentinel URL, the options for login and TLS are for the servers. With the prefix "sentinel-" they are for the
 * Sentinels.
 *
 * A config is immutable once parsed, so any thread may read it. A password file may change: see base/url/password.h.
 */
#ifndef HF_REDIS_CONFIG_H
#define HF_REDIS_CONFIG_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <holdfast/store.h>

#include "base/url/host_list.h"
#include "base/url/login.h"
#include "base/url/tls_config.h"

/* The scripts have the same defaults, so that the usual command needs no arguments for them. */
#define HF__FAIR_WAIT_MS 5000
#define HF__FENCE_KEEP_MS INT64_C(86400000)

#define HF__REPLICAS_REPORTED (-1) /* wait for the replicas that the master reports */

enum hf__redis_layout : int {
    HF__LAYOUT_REDISSON = 1, /* as the option counts */
    HF__LAYOUT_PLAIN,        /* SET NX PX, compare and delete */
};

typedef struct hf__redis_config hf__redis_config;
struct hf__redis_config {
    /* Either a socket path or hosts. A host may resolve to several addresses, which are tried in turn. */
    char          *path;
    hf__host_port *hosts;
    size_t         host_count;
    int            db;

    /* With Sentinels: how to reach them, and their name for the master. `hosts` is then empty. */
    hf__redis_config *sentinels; /* NULL without Sentinels */
    char             *master_name;
    bool              cluster;           /* the hosts are seed nodes of a cluster */
    bool              any_role;          /* a connection to a replica is acceptable */
    bool              is_redlock_server; /* one server of a Redlock: no command is sent twice */
    bool              is_sentinel;       /* this config is for connections to Sentinels */

    hf__login      login;
    hf__tls_config tls;
    char          *client_name; /* for CLIENT SETNAME; never NULL */

    bool accepts_unsafe; /* ?accept-unsafe: see net/unsafe.h */

    /* Lock options. */
    enum hf__redis_layout layout;
    char                 *prefix;              /* prepended to each key; "" by default, never NULL */
    bool                  fence_plain_counter; /* ?fence=redisson: INCR from 1, kept for ever */
    bool                  notifications;       /* false: ?news=no, waiters poll */
    int64_t               fair_wait_ms;   /* ?fair-wait: how long a dead waiter can block a fair queue; default 5 s */
    int64_t               fence_keep_ms;  /* how long a fence outlives its last use, at most */
    bool                  forgets_fences; /* see lua/part_forget_fences.lua */
    int                   replicas;       /* ?replicas: how many must confirm a grant, or HF__REPLICAS_REPORTED */
    int64_t               replicas_timeout_ms; /* the time that they have for it; default 1 s */

    int64_t server_timeout_ms;
};

/* Parses the URL. An unknown option fails with a list of the valid ones. After HF_OK, call
 * hf__redis_config_finish(). */
[[nodiscard]] int hf__redis_config_read(hf__redis_config *config, const hf_url *url, const hf_store_env *env,
                                        hf_error *err);
void              hf__redis_config_finish(hf__redis_config *config); /* wipes the password */

/* Names the peer in error messages. */
static inline const char *hf__redis_peer_kind(const hf__redis_config *config)
{
    return config->is_sentinel ? "Sentinel" : "Redis server";
}

#endif

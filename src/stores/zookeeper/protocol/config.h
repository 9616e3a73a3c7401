/* SPDX-License-Identifier: MIT */
/* The settings in a zookeeper: URL. */
#ifndef HF_ZOOKEEPER_PROTOCOL_CONFIG_H
#define HF_ZOOKEEPER_PROTOCOL_CONFIG_H

#include <holdfast/store.h>

#include "base/url/host_list.h"
#include "base/url/login.h"
#include "base/url/tls_config.h"
#include "stores/zookeeper/protocol/queue.h"

typedef struct hf__zk_config {
    hf__host_port *servers;
    size_t         host_count;
    hf__login      login;
    hf__tls_config tls;
    char          *hosts;      /* "h1:2181,h2:2181" */
    char          *root;       /* "" or "/a/b": the prefix of every lock's path */
    char          *marks_root; /* this and the next: see mark_data.h */
    char          *buckets_dir;
    char          *digest;        /* "user:password", or NULL. It owns the nodes, so it never changes */
    int            session_ms;    /* requested timeout; the server clamps it */
    int            session_bytes; /* the most that the paths of the session's nodes may take; 0: no limit */
    hf__zk_rules   rules;
    char          *observe;
    bool           polite_break; /* break=polite: break writes Curator's __REVOKE__ */
    bool           revocable;    /* revoke=heed: that word ends a holder's grant */
} hf__zk_config;

[[nodiscard]] int hf__zk_config_make(hf__zk_config *config, const hf_url *url, int64_t watchdog_ms, hf_error *err);
void              hf__zk_config_finish(hf__zk_config *config);

#endif

/* SPDX-License-Identifier: MIT */
/*
 * The addresses of the servers, in the order in which to try them. The order is random, which spreads the clients
 * over the ensemble. The dialer gets these addresses and looks up no name, so a slow resolver cannot cost a session.
 * Names are resolved in the background, and nothing here blocks.
 */
#ifndef HF_ZOOKEEPER_NET_HOSTS_H
#define HF_ZOOKEEPER_NET_HOSTS_H

#include "base/io/resolve.h"
#include "stores/net/socket.h"

typedef struct hf__zk_hosts {
    const hf__host_port *names;
    hf__resolve        **lookups; /* one for each name; NULL: not running */
    size_t               name_count;
    int64_t              refreshed_us; /* when the last lookups began; 0: never */
    hf__address         *addresses;
    size_t               count;
} hf__zk_hosts;

/* `names` must outlive the hosts. Returns false when out of memory. */
bool hf__zk_hosts_init(hf__zk_hosts *hosts, const hf__host_port *names, size_t count);
void hf__zk_hosts_finish(hf__zk_hosts *hosts);

/* Looks the names up again, unless that was done recently. */
void hf__zk_hosts_refresh(hf__zk_hosts *hosts);

/* Takes the results of the finished lookups. A name that does not resolve keeps its addresses. Returns a descriptor
 * that becomes readable when another lookup finishes, or -1 if none is running. */
int hf__zk_hosts_collect(hf__zk_hosts *hosts);

/* Moves the first address to the end. There must be one. */
void hf__zk_hosts_rotate(hf__zk_hosts *hosts);

#endif

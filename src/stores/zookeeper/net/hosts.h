/* SPDX-License-Identifier: MIT */
/*
 * Resolves and probes the servers' addresses. The C client gets numeric addresses only, because it would resolve
 * host names inside zookeeper_interest(), under the store's mutex.
 */
#ifndef HF_ZOOKEEPER_NET_HOSTS_H
#define HF_ZOOKEEPER_NET_HOSTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Turns "h1:2181,h2:2181" into "192.0.2.1:2181,2001:db8::2:2181", the C client's format (the port follows the last
 * colon). Omits hosts that do not resolve, and returns NULL if none does. The caller frees the result. May block for
 * a long time. */
char *hf__zk_hosts_resolve(const char *hosts);

/* How a port treats a connection on which the client sends nothing. */
enum hf__zk_probe {
    HF__ZK_PORT_CLOSED,
    HF__ZK_PORT_REJECTS, /* closes it at once, as a server at its maxClientCnxns does */
    HF__ZK_PORT_GREETS,  /* sends data first, which ZooKeeper never does */
    HF__ZK_PORT_ACCEPTS,
};

/* Probes the addresses from hf__zk_hosts_resolve(). Returns the highest enum hf__zk_probe among them. */
int hf__zk_hosts_probe(const char *addresses, int64_t until_us);

#endif

/* SPDX-License-Identifier: MIT */
/* Questions to a port outside a session: why it opens none, and how much memory its server has. */
#ifndef HF_ZOOKEEPER_NET_PROBE_H
#define HF_ZOOKEEPER_NET_PROBE_H

#include "stores/net/socket.h"

/* How a port treats a connection on which the client sends nothing. */
enum hf__zk_probe {
    HF__ZK_PORT_CLOSED,
    HF__ZK_PORT_REJECTS, /* closes it at once, as a server at its maxClientCnxns does */
    HF__ZK_PORT_GREETS,  /* sends data first, which ZooKeeper never does */
    HF__ZK_PORT_ACCEPTS,
};

/* Returns the highest enum hf__zk_probe among the addresses. Blocks. */
int hf__zk_probe(const hf__address *addresses, size_t count, int64_t until_us);

/* Returns the size of the server's heap in bytes, or 0 if it does not answer the command `envi`. Blocks. */
int64_t hf__zk_probe_heap(const hf__address *address, int64_t until_us);

#endif

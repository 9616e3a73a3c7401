/* SPDX-License-Identifier: MIT */
/* The fixture of the ZooKeeper tests: one server, a proxy in front of it, and a raw client. */
#ifndef HF_TESTS_STORES_ZOOKEEPER_FIXTURE_H
#define HF_TESTS_STORES_ZOOKEEPER_FIXTURE_H

#include "lib/apitest.h"
#include "lib/proxy.h"
#include "lib/zkraw.h"
#include "lib/zkserver.h"
#include "session.h"

extern zk_server  server;
extern proxy     *server_proxy;
extern zhandle_t *raw;

/* Faults on a proxy. A partition holds all data back without closing a connection. Healing removes all rules and
 * delivers the held data. */
proxy *start_proxy(int port);
void   net_partition(proxy *way);
void   net_drop_replies(proxy *way);
void   net_heal(proxy *way);
void   net_heal_and_reset(proxy *way);

/* Opens a client with these URL parameters, through the proxy or directly. */
hf_client *open_via_proxy(const char *options);
hf_client *open_directly(const char *options);

/* The same on any port. A watchdog_ms of 0 is the default lease, and a timeout_ms of 0 is SERVER_TIMEOUT_MS. */
hf_client *open_at(int port, const char *options, int64_t watchdog_ms, int64_t timeout_ms);

/* The path of a name's folder. Valid until the next call. */
const char *folder_of(const char *name);

int fixture_setup(void **state);
int fixture_teardown(void **state);

#endif

/* SPDX-License-Identifier: MIT */
/* The fixture of the ZooKeeper tests: one server, a proxy in front of it, and a raw client. */
#ifndef HF_TESTS_STORES_ZOOKEEPER_FIXTURE_H
#define HF_TESTS_STORES_ZOOKEEPER_FIXTURE_H

#include "lib/apitest.h"
#include "lib/proxy.h"
#include "lib/zkraw.h"
#include "lib/zkserver.h"
#include "session.h"

#define SERVER_TIMEOUT_MS 20000 /* a JVM on a busy machine can take seconds to reply */
#define SHORT_TIMEOUT_MS 2500   /* for cases that wait for a request to time out */
#define PATIENT_CLIENT HF_CLIENT_OPTIONS(.server_timeout_ms = SERVER_TIMEOUT_MS)

/* Polls until the condition is true. Fails the test after 20 s. */
#define assert_eventually(condition)                                                                                   \
    for (int64_t give_up_ms = now_ms() + 20000; !(condition); sleep_ms(2)) {                                           \
        if (now_ms() > give_up_ms)                                                                                     \
            fail_msg("timed out waiting for %s", #condition);                                                          \
    }

extern zk_server  server;
extern proxy     *server_proxy;
extern zhandle_t *raw;

/* Faults on a proxy. A partition holds all data back without closing a connection. Healing removes all rules and
 * delivers the held data. With a reset, that data is lost instead. */
proxy *start_proxy(int port);
proxy *start_far_proxy(int port, int64_t each_way_ms);
void   net_partition(proxy *way);
void   net_drop_replies(proxy *way);
void   net_heal(proxy *way);
void   net_heal_and_reset(proxy *way);

/* Opens a client with these URL parameters, through the proxy or directly. */
hf_client *open_via_proxy(const char *options);
hf_client *open_directly(const char *options);

/* The same on any port. A watchdog_ms of 0 is the default lease, and a timeout_ms of 0 is SERVER_TIMEOUT_MS. */
hf_client *open_at(int port, const char *options, int64_t watchdog_ms, int64_t timeout_ms);

/* As must_close(), with time for a reconnect. */
void close_client(hf_client *client);

/* Ends the client's session from outside, like an expiry. Returns its id, or 0 if that failed. */
int64_t raw_expire(hf_client *client, int port);

hf_snapshot stats_of(hf_client *client);

/* Acquires the name with hf_once(), and completes it if it is granted. Returns the status of the acquire. */
int run_once(hf_client *client, const char *name, const hf_once_options *once);

/* Binds a port (0: any) of a loopback address without listening, so that it refuses connections. Returns the port. */
int closed_port(const char *address, int port);

/* The path of a name's folder. Valid until the next call. */
const char *folder_of(const char *name);

int fixture_setup(void **state);
int fixture_teardown(void **state);

#endif

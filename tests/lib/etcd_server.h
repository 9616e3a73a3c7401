/* SPDX-License-Identifier: MIT */
/* Private etcd servers on loopback ports, from the `etcd` on $PATH. A server dies with the thread that started it. */
#ifndef HF_TESTS_ETCD_SERVER_H
#define HF_TESTS_ETCD_SERVER_H

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

#include "lib/proxy.h"

#define ETCD_CLUSTER_SIZE 3

/* Zero means the default. */
typedef struct etcd_setup {
    const char *settings;     /* more lines for the configuration file */
    bool        tls;          /* the client port has TLS, which `settings` configures */
    bool        durable;      /* sync each write to the disk */
    int         election_ms;  /* for a cluster; 500 */
    bool        peer_proxies; /* the members of a cluster reach each other through proxies */
} etcd_setup;

typedef struct etcd_server {
    pid_t  pid;
    int    port, peer_port, metrics_port;
    char   address[24];      /* 127.0.0.1:port */
    char   folder[PATH_MAX]; /* its subfolder "data" has the database and the write-ahead log */
    proxy *peer_proxy;       /* in front of peer_port, or NULL */
} etcd_server;

/* Both create new folders below `parent`, wait until the servers serve, and print the reason of a failure. */
bool etcd_start(etcd_server *server, const char *parent, const etcd_setup *setup);
bool etcd_cluster_start(etcd_server servers[ETCD_CLUSTER_SIZE], const char *parent, const etcd_setup *setup);

/* The steps of a start, for tests that act in between. etcd_launch() also restarts a server that was killed. */
bool etcd_configure(etcd_server *servers, int count, const char *parent, const etcd_setup *setup);
void etcd_launch(etcd_server *server);
bool etcd_await(etcd_server *server);

void etcd_signal(const etcd_server *server, int number); /* after SIGSTOP, waits until it has stopped */
void etcd_end(etcd_server *server);                      /* kills the server and removes its folder */

/* The sum of the metrics whose lines begin with `prefix`. -1: the server does not answer. */
double etcd_metric(const etcd_server *server, const char *prefix);
bool   etcd_leads(const etcd_server *server);

/* The gRPC messages that the server has received for a method, such as "Txn", or for all if it is "". */
long etcd_requests(const etcd_server *server, const char *method);

/* Whether this version renews and revokes leases after it has lost the leadership (before 3.4.31 and 3.5.13). */
bool etcd_has_stale_leader_defect(const etcd_server *server);

/* Runs etcdctl with these shell words. Returns its output, valid until the next call, or NULL if it fails. */
const char *etcdctl(const etcd_server *server, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Compacts the history up to the current revision. `options` go to etcdctl. */
bool etcd_compact(const etcd_server *server, const char *options);

/* Writes until the quota raises its alarm, and undoes that. */
bool etcd_fill(const etcd_server *server, const char *options);
bool etcd_free_space(const etcd_server *server, const char *options);

/* Creates root:root, and a user with the password "secret" that may only read and write below the prefix. */
bool etcd_enable_auth(const etcd_server *server, const char *options, const char *user, const char *prefix);

/* This also invalidates the user's tokens. */
bool etcd_set_password(const etcd_server *server, const char *user, const char *password);

#endif

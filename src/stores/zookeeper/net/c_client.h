/* SPDX-License-Identifier: MIT */
/*
 * ZooKeeper's C client, as a table of functions.
 *
 * The store uses the single-threaded client (libzookeeper_st), so that a thread that needs a reply can do the I/O
 * itself. The library is loaded with dlopen() and not linked: its functions have the same names as those of the
 * multi-threaded client, which the program may also use, and the two would call into each other. interpose.h
 * describes how the library's own calls are redirected.
 *
 * The C client has no locks. A handle is used under its store's mutex, or by the session thread while no other
 * thread can reach it.
 */
#ifndef HF_ZOOKEEPER_NET_C_CLIENT_H
#define HF_ZOOKEEPER_NET_C_CLIENT_H

#include <stdbool.h>
#include <sys/time.h>

#include <zookeeper/zookeeper.h>

#define HF__ZK_FUNCTION(name) __typeof__(name) *name

typedef struct hf__zk_c_client {
    HF__ZK_FUNCTION(zookeeper_init2);
    HF__ZK_FUNCTION(zookeeper_close);
    int (*zookeeper_interest)(zhandle_t *handle, int *fd, int *interest, struct timeval *tv);
    int (*zookeeper_process)(zhandle_t *handle, int events);
    HF__ZK_FUNCTION(zoo_set_servers);
    HF__ZK_FUNCTION(zoo_set_servers_resolution_delay);
    HF__ZK_FUNCTION(zoo_set_debug_level);
    HF__ZK_FUNCTION(zoo_client_id);
    HF__ZK_FUNCTION(zoo_recv_timeout);
    HF__ZK_FUNCTION(zoo_add_auth);
    HF__ZK_FUNCTION(zerror);
    HF__ZK_FUNCTION(is_unrecoverable);
    HF__ZK_FUNCTION(zoo_acreate2);
    HF__ZK_FUNCTION(zoo_adelete);
    HF__ZK_FUNCTION(zoo_aexists);
    HF__ZK_FUNCTION(zoo_aget);
    HF__ZK_FUNCTION(zoo_awget);
    HF__ZK_FUNCTION(zoo_aset);
    HF__ZK_FUNCTION(zoo_aget_children);
    HF__ZK_FUNCTION(zoo_awget_children);
    HF__ZK_FUNCTION(zoo_async);
    HF__ZK_FUNCTION(zoo_amulti);
    HF__ZK_FUNCTION(zoo_create_op_init);
    HF__ZK_FUNCTION(zoo_delete_op_init);
    HF__ZK_FUNCTION(zoo_set_op_init);
    HF__ZK_FUNCTION(zoo_check_op_init);
    bool is_interposed; /* all calls listed in interpose.h are redirected */
} hf__zk_c_client;

/* Filled by the first hf__zk_c_client_load() of the process. */
extern hf__zk_c_client hf__zk_c;

/* Returns false if the library is not installed or lacks a function. */
bool hf__zk_c_client_load(void);

/* Constants of the protocol and of the C client's interface. The library exports them only as variables. */
enum {
    HF__ZK_PERSISTENT_NODE = 0,
    HF__ZK_EPHEMERAL_NODE = 1,
    HF__ZK_EPHEMERAL_SEQUENTIAL_NODE = 3,
    HF__ZK_CONTAINER_NODE = 4,

    HF__ZK_WANTS_WRITE = 1,
    HF__ZK_WANTS_READ = 2,

    HF__ZK_SESSION_EVENT = -1,
    HF__ZK_CONNECTED_STATE = 3,
    HF__ZK_EXPIRED_STATE = -112,
    HF__ZK_AUTH_FAILED_STATE = -113,

    HF__ZK_ALL_RIGHTS = 31,
};

/* True if `rc` means that the reply was lost, so that the call's outcome is unknown. */
bool hf__zk_is_lost(int rc);

#endif

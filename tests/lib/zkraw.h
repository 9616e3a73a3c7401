/* SPDX-License-Identifier: MIT */
/* A plain ZooKeeper client, with which tests inspect the nodes. */
#ifndef HF_TESTS_ZKRAW_H
#define HF_TESTS_ZKRAW_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define THREADED 1
#include <zookeeper/zookeeper.h>

/* Returns NULL if there is no session after wait_ms. For an expired session *state is ZOO_EXPIRED_SESSION_STATE. */
zhandle_t *raw_open_at(const char *hosts, int session_ms, const clientid_t *id, int wait_ms, int *state);

/* Returns NULL if there is no session after 20 s, or if it has expired. `id` names a session to continue, or is
 * NULL. */
zhandle_t *raw_open(int port, int session_ms, const clientid_t *id);

/* Names of the children of `path`; -1: there is no such node. `first` (may be NULL) is the lowest by its number. */
int raw_count(zhandle_t *raw, const char *path, char *first, size_t size);

/* Waits for that count, for at most half a minute. */
bool raw_await_count(zhandle_t *raw, const char *path, int count);

/* The node's owner and its czxid. */
int64_t raw_owner(zhandle_t *raw, const char *path, int64_t *czxid);

#endif

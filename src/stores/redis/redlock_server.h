/* SPDX-License-Identifier: MIT */
/*
 * A Redis store as one of several that are asked together: it shares their pump, makes its connection when it is first
 * asked, and what is begun with `driven` is sent and read by whoever drives all of them (hf__conns_drive()), while each
 * verb ends by itself.
 */
#ifndef HF_REDIS_REDLOCK_SERVER_H
#define HF_REDIS_REDLOCK_SERVER_H

#include <stdbool.h>
#include <stdint.h>

#include <holdfast/store.h>

#include "stores/redis/connection/event_loop.h"
#include "stores/redis/connection/group.h"
#include "stores/redis/connection/multiplexer.h"
#include "stores/redis/locks/locks.h"
#include "stores/redis/protocol/resp.h"

/* The most servers that one group may have. */
#define HF__REDLOCK_SERVERS_MAX (HF__GROUP_MAX - 1)

/* Reads the URL, connects to nothing. `env` and `pump` must outlive it. HF_EINVALID, HF_EEXHAUSTED; *store is NULL
 * then. */
int  hf__redlock_server_open(hf_store **store, const hf_url *url, const hf_store_env *env, hf__event_loop *loop,
                             hf_error *err);
/* Completes what it was asked, and takes nothing any more. For several whose answers are looked at together: end all,
 * then close each. */
void hf__redlock_server_shutdown(hf_store *store);
void hf__redlock_server_close(hf_store *store); /* NULL is allowed */

hf__multiplexer *hf__redlock_server_mux(hf_store *store);

/* "host:port" or the socket's path, as the URL has it. */
const char *hf__redlock_server_name(const hf_store *store, char *text, size_t size);

/* " h1:6379: cannot connect to it", of the server with this name, for a message about several. What is too long ends at
 * a word. Returns the length. */
size_t hf__redlock_server_reason(char *text, size_t size, const char *name, const char *reason);

/* Redlock sends its requests to a server through these operations. */
extern const hf_store_ops hf__redis_ops;

#endif

/* SPDX-License-Identifier: MIT */
/*
 * A Redis store as one server of a Redlock. This is the only Redis header that src/stores/redlock includes.
 *
 * The servers share one event loop and connect on first use. hf__group_drive() does the I/O of `driven` requests for
 * all of them, and each operation frees itself when it completes.
 */
#ifndef HF_REDIS_REDLOCK_SERVER_H
#define HF_REDIS_REDLOCK_SERVER_H

#include <stdbool.h>
#include <stdint.h>

#include <holdfast/store.h>

#include "stores/net/event_loop.h"
#include "stores/redis/connection/group.h"
#include "stores/redis/connection/multiplexer.h"
#include "stores/redis/locks/locks.h"
#include "stores/redis/protocol/resp.h"

/* The maximum number of servers in a Redlock. */
#define HF__REDLOCK_SERVERS_MAX (HF__GROUP_MAX - 1)

/* Parses the URL without connecting. `env` and `loop` must outlive the store. On failure it returns HF_EINVALID or
 * HF_EEXHAUSTED and sets *store to NULL. */
[[nodiscard]] int hf__redlock_server_open(hf_store **store, const hf_url *url, const hf_store_env *env,
                                          hf__event_loop *loop, hf_error *err);
/* Completes pending requests and rejects new ones. Completions may use other servers, so shut all down before
 * closing any. */
void              hf__redlock_server_shutdown(hf_store *store);
void              hf__redlock_server_close(hf_store *store); /* NULL is allowed */

hf__multiplexer *hf__redlock_server_mux(hf_store *store);

/* "host:port" or the socket path, as given in the URL. */
const char *hf__redlock_server_name(const hf_store *store, char *text, size_t size);

/* Writes " h1:6379: cannot connect to it" for a message about several servers, cut at a word if it is too long.
 * Returns the length. */
size_t hf__redlock_server_reason(char *text, size_t size, const char *name, const char *reason);

/* Redlock sends its requests to a server through these operations. */
extern const hf_store_ops hf__redis_ops;

#endif

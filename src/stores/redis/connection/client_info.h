/* SPDX-License-Identifier: MIT */
/*
 * Describes this client to other clients in one key with a TTL, holdfast_client:<uuid>. When a third of the TTL has
 * passed, a SET goes out ahead of the next operation. Only "busy" messages and listings depend on the key.
 */
#ifndef HF_REDIS_CLIENT_INFO_H
#define HF_REDIS_CLIENT_INFO_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

#include "stores/redis/connection/multiplexer.h"
#include "stores/redis/protocol/layout.h"

typedef struct hf__client_info {
    char                 uuid[HF__UUID_TEXT];
    hf__buffer           text;  /* the SET command */
    hf__buffer           value; /* the key's value */
    hf__command          command;
    atomic_bool          in_flight; /* the multiplexer owns `command` */
    atomic_int_least64_t due_us;
} hf__client_info;

/* Returns false if out of memory. */
bool hf__client_info_init(hf__client_info *info, const hf_store_env *env);

/* Call after the multiplexer has shut down. */
void hf__client_info_finish(hf__client_info *info);

/* Makes the next operation write the key again, because the server may have changed. */
void hf__client_info_invalidate(hf__client_info *info);

/* Appends the info as one argument, after `prefix`. A `note` that is not NULL replaces the client's. */
void hf__client_info_write(const hf__client_info *info, hf__buffer *text, const char *prefix, const char *note);

/* Whether the key outlasts a lease that an operation requests now, even if the client dies. */
bool hf__client_info_outlasts(int64_t lease_ms);

/* Returns a command that the caller must send ahead of its own, or NULL if the key is fresh. Thread-safe. */
hf__command *hf__client_info_due(hf__client_info *info, int64_t now_us, int64_t deadline_us);

#endif

/* SPDX-License-Identifier: MIT */
/*
 * Who this client is, as others see it: one key with a TTL, holdfast_client:<uuid>. It is written along with a verb
 * that is sent anyway, before it, when the key is older than a third of its life. Nothing depends on it but what "busy"
 * and the list can say.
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
    hf__buffer           text;  /* the command */
    hf__buffer           value; /* what it writes */
    hf__command          command;
    atomic_bool          in_flight; /* `command` is the connection's */
    atomic_int_least64_t due_us;
} hf__client_info;

/* False: no memory. */
bool hf__client_info_init(hf__client_info *info, const hf_store_env *env);

/* After the connection was closed. */
void hf__client_info_finish(hf__client_info *info);

/* The server may be another one, which does not know of us: it is told with the next verb. */
void hf__client_info_invalidate(hf__client_info *info);

/* How much of `who` there is before the client's note. */
size_t hf__client_info_note_offset(const hf__client_info *info);

/* The command to be sent before a verb's own, which is then sent; NULL: the key is young enough. From any thread. */
hf__command *hf__client_info_due(hf__client_info *info, int64_t now_us, int64_t deadline_us);

#endif

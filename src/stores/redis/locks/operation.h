/* SPDX-License-Identifier: MIT */
/* One operation on a claim, in flight: its script, its command and the handler of its reply. */
#ifndef HF_REDIS_OPERATION_H
#define HF_REDIS_OPERATION_H

#include "stores/redis/locks/operation_state.h"

/* Creates an operation for the request's claim, with space for `keys` keys. If memory runs out, it completes the
 * request and returns NULL. compose() runs again if the operation is redirected. If it is NULL, the caller builds
 * the command before sending. */
hf__operation *hf__operation_new(hf__redis *store, hf_request *request, hf__reply_handler *on_reply,
                                 void (*compose)(hf__operation *op), size_t keys);

/* request->not_after_us on the clock of the target node. */
int64_t hf__operation_not_after(const hf__operation *op);

/* `unconfirmed` of lua/part_replicas.lua. */
[[nodiscard]] bool hf__operation_is_unconfirmed(const hf__operation *op);

/* Starts the command. The caller appends the keys and then the arguments. */
void hf__operation_script(hf__operation *op, const hf__script *script, size_t keys, size_t args);

/* Each appends one key or channel of the lock. */
void hf__operation_lock_key(hf__operation *op);
void hf__operation_key(hf__operation *op, const char *prefix);
void hf__operation_channel(hf__operation *op, const char *word);
void hf__operation_suffix_key(hf__operation *op, const char *suffix);
void hf__operation_tombstone_key(hf__operation *op);
void hf__operation_reader_key(hf__operation *op);

/* The owner of a detached claim names the client that acquired it. */
void hf__redis_owner(const hf__redis *store, const hf_claim *claim, char owner[HF__OWNER_TEXT]);

/* "holdfast:<uuid>:<claim>" */
#define HF__TOKEN_TEXT 79
void hf__plain_token(const hf__redis *store, const hf_claim *claim, char token[HF__TOKEN_TEXT]);

/* Frees an operation that is not in flight, without completing its request. */
void hf__operation_free(hf__operation *op);

/* Builds and sends the command. From then on its completion or drive() owns the operation. */
void hf__operation_send(hf__operation *op);

/* Implements drive() for an operation on one claim. */
void hf__operation_drive(hf_request *request);

/* How long a fence outlives its last use. 0 for Redisson's counter, which never expires. */
int64_t hf__redis_keep_ms(const hf__redis *store);

/* How long an entry in a fair queue lives without a refresh. */
int64_t hf__redis_fair_entry_ms(const hf__redis *store, const hf_claim *claim);

/* Like hf__client_info_due(), but returns NULL in a cluster. */
hf__command *hf__redis_client_info_due(hf__redis *store, int64_t now_us, int64_t deadline_us);

#endif

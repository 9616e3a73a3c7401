/* SPDX-License-Identifier: MIT */
/* Translates a server's error replies into a status, a cause and a remedy. */
#ifndef HF_REDIS_ERRORS_H
#define HF_REDIS_ERRORS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "stores/redis/connection/multiplexer.h"

/* `reply` is an error reply. Returns HF_EUNREACHABLE if the error is transient, and another status if a retry will
 * not help. Makes the multiplexer reconnect if the server is no longer the master. */
int hf__reply_error(hf__multiplexer *mux, const redisReply *reply, hf_error *err);

/* Reports a reply that does not have the expected shape, and makes the multiplexer reconnect. */
int hf__reply_unexpected(hf__multiplexer *mux, hf_error *err);

#endif

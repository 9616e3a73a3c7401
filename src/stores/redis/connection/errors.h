/* SPDX-License-Identifier: MIT */
/* What a server's answers mean: its errors as a status, a cause and a remedy; and what clients say of themselves. */
#ifndef HF_REDIS_ERRORS_H
#define HF_REDIS_ERRORS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "stores/redis/connection/multiplexer.h"

/* `reply` is an error of the server. HF_EUNREACHABLE: it will pass, ask again; else it will not by itself. Also tells
 * the connection where the server is not the one to talk to. err->text says what, which server, and what to do. */
int hf__reply_error(hf__multiplexer *mux, const redisReply *reply, hf_error *err);

/* The same where an answer has no shape that was asked for. */
int hf__reply_unexpected(hf__multiplexer *mux, hf_error *err);

#endif

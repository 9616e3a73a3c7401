/* SPDX-License-Identifier: MIT */
/*
 * The commands of all threads of a client over one connection.
 *
 * Commands are written in the order in which they are submitted, and answered in that order. Whoever needs an answer
 * drives: he writes what is pending and reads until his own command is done, completing those of the others on the way
 * (leader and followers). What nobody drives is read by the store's pump. No command waits longer than its deadline:
 * then it completes without an answer, and what comes for it later is thrown away, while the connection goes on. Only a
 * server from which nothing came for a whole server timeout, or an answer that is no RESP, ends the connection; it is
 * reset, not closed, so that the server does not run what is still on its way. One that fell silent is kept until there
 * is a new one: requests may still arrive there, so releases are sent over it as well.
 *
 * Locks: conn->mutex, held for moments, never in a system call that blocks and never when done() is called. done() may
 * submit again.
 */
#ifndef HF_REDIS_MULTIPLEXER_H
#define HF_REDIS_MULTIPLEXER_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <hiredis/hiredis.h>
#include <holdfast/store.h>

#include "stores/redis/connection/command.h"
#include "stores/redis/connection/event_loop.h"
#include "stores/redis/net/connection.h"
#include "stores/redis/protocol/config.h"

typedef struct hf__multiplexer hf__multiplexer;

/* Connects and says hello; blocks until deadline_us at most. What is given must outlive it. */
int  hf__multiplexer_new(hf__multiplexer **mux, const hf__redis_config *config, hf__endpoint *endpoint,
                         const hf_store_env *env, hf__event_loop *loop, int64_t deadline_us, hf_error *err);
/* The same without connecting, so that it does not block: the first command does. */
int  hf__multiplexer_new_lazy(hf__multiplexer **mux, const hf__redis_config *config, hf__endpoint *endpoint,
                              const hf_store_env *env, hf__event_loop *loop, hf_error *err);
/* In two steps: ended, all that is pending is completed without an answer, and nothing is taken any more; freed. The
 * second makes the first where that was not. NULL is allowed. */
void hf__multiplexer_shutdown(hf__multiplexer *mux);
void hf__multiplexer_free(hf__multiplexer *mux);

/* `driven`: the caller calls hf__conn_drive() at once, until command->deadline_us; nothing is sent before. Else it is
 * sent now, and the pump sees to its answer. done() may be called before this returns. done() itself may submit (with
 * `driven` only what the same driver goes on waiting for), but not drive. */
void hf__multiplexer_submit(hf__multiplexer *mux, hf__command *command, bool driven);

/* Several in one write, in this order. With `driven` the driver waits for `finished` alone: what he does not wait for
 * goes before what he waits for, so that it costs no trip of its own. */
void hf__multiplexer_submit_all(hf__multiplexer *mux, hf__command *const *commands, size_t count, bool driven);

/* Until *finished, which a done() sets as the last thing it does (the driver's memory may be gone after that). From
 * until_us on, what has not been answered is completed without an answer; so what sets it must have deadlines of
 * until_us or earlier, and *finished is true when this returns. Hands the driving over before it returns. */
void hf__multiplexer_drive(hf__multiplexer *mux, const atomic_bool *finished, int64_t until_us);

/* Whether there is a connection that works, as far as is known. */
bool hf__multiplexer_is_open(hf__multiplexer *mux);

/* Submits, drives, and returns the reply; NULL: err says why. For conversations: list, break, check. */
redisReply *hf__multiplexer_call(hf__multiplexer *mux, const char *text, size_t len, int64_t deadline_us,
                                 hf_error *err);

/* The server showed that it is not the one to talk to (READONLY): what is pending is answered or in doubt, and the next
 * command goes over a new connection, after the name was resolved again. From any thread, also inside a done(). */
void hf__multiplexer_reconnect(hf__multiplexer *mux);

/* The server is elsewhere by now (hf__at_set() was called). The same, and the next connection is made at once; a
 * connection that is being made is given up. What was sent is in doubt from this moment on, also where its answer has
 * come and was not read. */
void hf__multiplexer_switch_server(hf__multiplexer *mux, const hf_error *cause);

/* The same where nobody comes to this connection's place any more: what was not sent is completed as well, without an
 * answer. Not inside a done(). */
void hf__multiplexer_abandon(hf__multiplexer *mux, const hf_error *cause);

/* What the server last connected to said of itself. */
void hf__multiplexer_server_info(hf__multiplexer *mux, hf__server_info *info);

/* How often a new connection was made since the first. */
uint64_t hf__multiplexer_generation(const hf__multiplexer *mux);

/* The server's clock minus ours (hf__now_us), in microseconds, as estimated when we last heard of it. */
int64_t hf__multiplexer_offset_us(const hf__multiplexer *mux);

/* An answer told the server's time: corrects the estimate. sent_us: before the command was submitted. */
void hf__multiplexer_update_clock(hf__multiplexer *mux, int64_t server_us, int64_t sent_us);

/* For error texts: "host:port" or the socket's path of the server last connected to. */
const char *hf__multiplexer_address(hf__multiplexer *mux, char *text, size_t size);

#endif

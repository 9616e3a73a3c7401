/* SPDX-License-Identifier: MIT */
/*
 * Carries the commands of all threads of a client over one connection.
 *
 * Commands are written and answered in the order of submission. A thread that needs a reply drives the multiplexer:
 * it writes pending commands and reads until its own is done, completing those of other threads on the way
 * (leader/followers). The event loop reads the replies that no thread drives.
 *
 * A command that reaches its deadline completes without a reply. Its late reply is discarded, and the connection
 * stays open. The multiplexer gives up a connection if it fails, or if the server is silent for a whole server timeout.
 * It resets the connection, so that the server does not run commands that are still in transit. A
 * silent connection is kept until a new one is open: attempts may still arrive through it, so releases are sent
 * there too. The server may also just be slow. So a renewal still gets its reply from there, and if no new connection
 * opens, the old one is used again for the sake of renewals once it has answered everything.
 *
 * Locks: mux->mutex is held briefly, never during a blocking system call or done(). done() may submit commands.
 */
#ifndef HF_REDIS_MULTIPLEXER_H
#define HF_REDIS_MULTIPLEXER_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <hiredis/hiredis.h>
#include <holdfast/store.h>

#include "stores/net/event_loop.h"
#include "stores/redis/connection/command.h"
#include "stores/redis/net/connection.h"
#include "stores/redis/protocol/config.h"
#include "stores/redis/protocol/script.h"

typedef struct hf__multiplexer hf__multiplexer;

/* Connects and runs the handshake, as hf__connection_open() does. The arguments must outlive the multiplexer. */
[[nodiscard]] int hf__multiplexer_new(hf__multiplexer **mux, const hf__redis_config *config, hf__endpoint *endpoint,
                                      const hf_store_env *env, hf__event_loop *loop, int64_t deadline_us,
                                      hf_error *err);
/* Like hf__multiplexer_new(), but does not block. The first command connects. */
[[nodiscard]] int hf__multiplexer_new_lazy(hf__multiplexer **mux, const hf__redis_config *config,
                                           hf__endpoint *endpoint, const hf_store_env *env, hf__event_loop *loop,
                                           hf_error *err);
/* Shutdown fails all pending commands and rejects new ones. Freeing shuts down first if necessary. NULL is allowed. */
void              hf__multiplexer_shutdown(hf__multiplexer *mux);
void              hf__multiplexer_free(hf__multiplexer *mux);

/*
 * With `driven`, the caller must call hf__multiplexer_drive() at once, until command->deadline_us, and that call
 * sends the command. Otherwise the event loop reads the reply. done() may run before this
 * returns. done() may submit but not drive, and may pass `driven` only if the same driver keeps waiting for that
 * command.
 */
void hf__multiplexer_submit(hf__multiplexer *mux, hf__command *command, bool driven);

/* Submits several commands in order, for one write. A driver waits only for its `finished` flag, so put any other
 * commands first. They then cost no extra round trip. */
void hf__multiplexer_submit_all(hf__multiplexer *mux, hf__command *const *commands, size_t count, bool driven);

/* Does the I/O until *finished is true, then passes the lead on. A done() sets the flag as its last action, because
 * the driver's memory may be gone afterwards. The commands that set it must have deadlines no later than until_us,
 * when overdue commands are failed. */
void hf__multiplexer_drive(hf__multiplexer *mux, const atomic_bool *finished, int64_t until_us);

/* These implement share_input() and read_input() of <holdfast/store.h>. See lending.h. */
int  hf__multiplexer_share_input(hf__multiplexer *mux, int fd);
void hf__multiplexer_read_input(hf__multiplexer *mux);

/* Whether the connection is open and not known to be broken. */
bool hf__multiplexer_is_open(hf__multiplexer *mux);

/* Submits a patient command, drives it and returns the reply. Returns NULL and sets `err` on failure. */
redisReply *hf__multiplexer_call(hf__multiplexer *mux, const char *text, size_t len, int64_t deadline_us,
                                 hf_error *err);

/* Drops the connection. Sent commands get their reply or fail with an unknown outcome, and `reason` follows the
 * server's address in their message. The next command resolves the name and connects again. Any thread may call this,
 * also in done(). */
void hf__multiplexer_reconnect(hf__multiplexer *mux, const char *reason);

/* Call after hf__endpoint_set(). Drops the connection, even one that is still opening, and allows a new one at once.
 * All sent commands fail with an unknown outcome, even if their replies have arrived unread. */
void hf__multiplexer_switch_server(hf__multiplexer *mux, const hf_error *cause);

/* Like hf__multiplexer_switch_server(), for a server without a successor: unsent commands fail too. Do not call it
 * in done(). */
void hf__multiplexer_abandon(hf__multiplexer *mux, const hf_error *cause);

/* Copies the server info from the latest handshake. */
void hf__multiplexer_server_info(hf__multiplexer *mux, hf__server_info *info);

/* Applies hf__refuse_if_unsafe() to the latest handshake, if there was one. */
[[nodiscard]] int hf__multiplexer_refuse_if_unsafe(hf__multiplexer *mux, hf_error *err);

/* Increases with each new connection. */
uint64_t hf__multiplexer_generation(const hf__multiplexer *mux);

/* The time of a round trip, or 0 before the first connection. One slow reply does not raise it. */
int64_t hf__multiplexer_round_trip_us(const hf__multiplexer *mux);

/* Returns true for the first call with this script since a connection opened or failed. The server may lack it. */
bool hf__multiplexer_take_first_use(hf__multiplexer *mux, const hf__script *script);

/* Call after NOSCRIPT. Returns true if the caller must send the source, and false if another has done so since
 * sent_us. A source with each command of a burst would swamp a slow link. */
bool hf__multiplexer_take_reload(hf__multiplexer *mux, const hf__script *script, int64_t sent_us);

/* The latest estimate of the server's clock minus hf__now_us(), in microseconds. */
int64_t hf__multiplexer_offset_us(const hf__multiplexer *mux);

/* Corrects that estimate with a server time from a reply. sent_us was taken before the command was submitted. */
void hf__multiplexer_update_clock(hf__multiplexer *mux, int64_t server_us, int64_t sent_us);

/* "host:port" or the socket path of the latest connection, for error messages. */
const char *hf__multiplexer_address(hf__multiplexer *mux, char *text, size_t size);

#endif

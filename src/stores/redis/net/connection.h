/* SPDX-License-Identifier: MIT */
/*
 * One connection: a socket, optional TLS, the handshake and a reply reader.
 *
 * Opening does not block. hf__connection_advance() makes progress, and hf__connection_poll_for() says what to wait
 * for. hf__connection_open() is the blocking form. The dialer (net/dialer.h) chooses among the hosts and addresses. The
 * deadline moves back by the time of each step that gets an answer, so only silence runs it out.
 *
 * An open connection has a write side (queue, flush, has_unsent) and a read side (fill, next). Each side allows one
 * thread at a time, and one thread may write while another reads. Opening, closing and resetting need both sides.
 *
 * An error is reported once, by the call that hits it. After that only hf__connection_reset() is useful.
 */
#ifndef HF_REDIS_CONNECTION_H
#define HF_REDIS_CONNECTION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <hiredis/hiredis.h>
#include <holdfast/store.h>

#include "stores/redis/net/endpoint.h"
#include "stores/redis/net/handshake.h"
#include "stores/redis/protocol/config.h"

struct pollfd;

#define HF__OPENING_TRIPS 4 /* the most round trips to open: TCP, two for TLS, and the handshake */

typedef struct hf__connection hf__connection;

enum hf__connection_state {
    HF__CONNECTION_OPENING = 0,
    HF__CONNECTION_OPEN = 1,
    /* a negative value is the status of a failure */
};

/* Prepares a connection to one of the endpoint's current hosts. `config` and `endpoint` must outlive it. Returns
 * NULL if out of memory. */
hf__connection *hf__connection_new(const hf__redis_config *config, hf__endpoint *endpoint, int64_t deadline_us);

/* Continues opening as far as possible without blocking. Returns HF__CONNECTION_OPENING, HF__CONNECTION_OPEN,
 * HF_EUNREACHABLE (also if the server is loading, full or a replica), HF_EREFUSED (password, certificate,
 * permissions), HF_EINVALID (a file named in the URL) or HF_EEXHAUSTED. */
int hf__connection_advance(hf__connection *conn, hf_error *err);

/* Fills in what to poll for, and returns when hf__connection_advance() is due even without an event. An open
 * connection needs POLLIN, plus POLLOUT if it has unsent data, and returns HF_NEVER_US. */
int64_t hf__connection_poll_for(const hf__connection *conn, struct pollfd *want);

/* How far the deadline has moved. */
int64_t hf__connection_answered_us(const hf__connection *conn);

/* Opens a connection and blocks meanwhile. *conn is NULL on failure. */
[[nodiscard]] int hf__connection_open(hf__connection **conn, const hf__redis_config *config, hf__endpoint *endpoint,
                                      int64_t deadline_us, hf_error *err);

void hf__connection_close(hf__connection *conn); /* NULL is allowed */
void hf__connection_reset(hf__connection *conn); /* closes with RST, discarding unread commands; NULL is allowed */

/* Sets the endpoint stale, because the connection failed or reached the wrong server. */
void hf__connection_set_stale(const hf__connection *conn);

int                    hf__connection_fd(const hf__connection *conn);
const hf__server_info *hf__connection_server_info(const hf__connection *conn);
/* "host:port" or the socket path. While opening, this is the first host. */
const char            *hf__connection_address(const hf__connection *conn);

/* Makes another thread's hf__connection_fill() return an error soon. Thread-safe. */
void hf__connection_interrupt(hf__connection *conn);

/* Makes an open connection fail if TCP gets no acknowledgement for a third of the server timeout. That leaves time
 * to send the commands again. */
void hf__connection_set_ack_timeout(hf__connection *conn);

/* ---- writing ---- */

/* Copies complete commands into the output buffer. Returns false, with nothing queued, if out of memory. */
bool hf__connection_queue(hf__connection *conn, const void *text, size_t len);

/* Sends as much as possible without blocking. Returns HF_OK even if data remains, or a negative status. */
[[nodiscard]] int hf__connection_flush(hf__connection *conn, hf_error *err);
bool              hf__connection_has_unsent(const hf__connection *conn); /* if true, flush again on POLLOUT */

/* ---- reading ---- */

/* Receives once, waiting until until_us (0: not at all) but for 100 ms at most. Returns 1 if bytes arrived for
 * hf__connection_next(), 0 if none did, or a negative status if the connection broke or was closed. */
[[nodiscard]] int hf__connection_fill(hf__connection *conn, int64_t until_us, hf_error *err);

/* Sets *reply to the next complete reply, or to NULL. The caller frees it with freeReplyObject(). Fails if the input
 * is not RESP or exceeds the reader's limits. */
[[nodiscard]] int hf__connection_next(hf__connection *conn, redisReply **reply, hf_error *err);

/* Whether the server has closed an idle connection. Does not block. */
bool hf__connection_is_dead(const hf__connection *conn);

#endif

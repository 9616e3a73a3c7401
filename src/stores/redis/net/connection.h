/* SPDX-License-Identifier: MIT */
/*
 * One connection: a socket, TLS where the URL asks for it, the hello, and hiredis's reader with bounds.
 *
 * Opening never blocks by itself: a link that is opening is moved on by hf__link_advance(), and says what to poll for
 * meanwhile. Names are resolved on a helper thread, which is left behind when it takes too long; addresses and hosts
 * are tried in turn inside one deadline. hf__link_open() does all that and blocks.
 *
 * Once open there is a writing half (queue, flush, unsent) and a reading half (fill, next). One thread at a time may be
 * in each half, and one may write while another reads. Opening, closing and resetting want both.
 *
 * Errors are told once, to the call that met them: the link is then of no use but for hf__link_reset().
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

typedef struct hf__connection hf__connection;

enum hf__connection_state {
    HF__CONNECTION_OPENING = 0,
    HF__CONNECTION_OPEN = 1,
    /* < 0: failed; the status that `err` has */
};

/* Begins to open, to one of the hosts where the server is now; `config` and `at` must outlive the link. NULL: no
 * memory. */
hf__connection *hf__connection_new(const hf__redis_config *config, hf__endpoint *endpoint, int64_t deadline_us);

/* Moves an opening link on as far as it goes without blocking: HF__LINK_OPENING, HF__LINK_OPEN or a status < 0:
 * HF_EUNREACHABLE (also: it loads, it is full, it is a replica), HF_EREFUSED (password, certificate, rights),
 * HF_EINVALID (a file of the URL), HF_EEXHAUSTED. */
int hf__connection_advance(hf__connection *conn, hf_error *err);

/* What an opening link waits for, and when hf__link_advance() must be called although nothing came. Open: POLLIN, and
 * POLLOUT when something is unsent; HF_NEVER_US. */
int64_t hf__connection_poll_for(const hf__connection *conn, struct pollfd *want);

/* Both, blocking until deadline_us at most. Status; *link is NULL unless HF_OK. */
int hf__connection_open(hf__connection **conn, const hf__redis_config *config, hf__endpoint *endpoint,
                        int64_t deadline_us, hf_error *err);

void hf__connection_close(hf__connection *conn); /* NULL is allowed */
void hf__connection_reset(
    hf__connection *conn); /* the same, with RST: what the server has not read is gone. NULL is allowed */

/* It failed, or the server is not the one it should be: tells the place that it is in doubt. */
void hf__connection_mark_stale(const hf__connection *conn);

int                    hf__connection_fd(const hf__connection *conn);
const hf__server_info *hf__connection_server_info(const hf__connection *conn);
/* "host:port" or the socket's path; while opening that of the address being tried. */
const char            *hf__connection_address(const hf__connection *conn);

/* Any thread may call this while another one is in fill(): that ends soon, with an error. */
void hf__connection_interrupt(hf__connection *conn);

/* Of an open link that carries commands: it fails when the server's system confirms nothing for a third of a server
 * timeout, so that time is left to send them again. */
void hf__connection_set_ack_timeout(hf__connection *conn);

/* ---- writing ---- */

/* Queues whole commands in RESP; copies. False: no memory, and nothing was queued. */
bool hf__connection_queue(hf__connection *conn, const void *text, size_t len);

/* Sends as much as goes without blocking. HF_OK, also when something is left; < 0: broken. */
int  hf__connection_flush(hf__connection *conn, hf_error *err);
bool hf__connection_has_unsent(const hf__connection *conn); /* something is left: flush again on POLLOUT */

/* ---- reading ---- */

/* One receive; waits for it until until_us (0: not at all). 1: bytes came, see hf__link_next(). 0: none came, and
 * perhaps it is not yet until_us: it looks up every 100 ms. < 0: broken or closed by the server. */
int hf__connection_fill(hf__connection *conn, int64_t until_us, hf_error *err);

/* The same for who knows most of what comes at sight. `take` is shown the bytes where a reply begins with them, and
 * returns how many it has dealt with, in whole replies; the rest is for hf__link_next(). NULL; or never called, with
 * TLS. */
typedef size_t hf__fast_parser(void *arg, const char *bytes, size_t len);
int hf__connection_fill_with(hf__connection *conn, int64_t until_us, hf__fast_parser *parse, void *arg, hf_error *err);

/* The next whole reply, to be freed by freeReplyObject(), or NULL: none yet. HF_OK; < 0: what came is no RESP, or
 * beyond all bounds. */
int hf__connection_next(hf__connection *conn, redisReply **reply, hf_error *err);

/* Without waiting: whether the server has closed an idle link. */
bool hf__connection_is_dead(const hf__connection *conn);

#endif

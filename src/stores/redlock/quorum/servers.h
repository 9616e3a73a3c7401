/* SPDX-License-Identifier: MIT */
/* The servers of a Redlock: which are silent, and which may vote. */
#ifndef HF_STORES_REDLOCK_SERVERS_H
#define HF_STORES_REDLOCK_SERVERS_H

#include "stores/redlock/quorum/state.h"

/* hf__servers_create() parses the URL. hf__servers_connect() connects to all servers in parallel, and returns
 * shortly after a majority has replied. Call hf__servers_close() even after a failure. */
[[nodiscard]] int hf__servers_create(hf__redlock *store, const hf_url *url, hf_error *err);
[[nodiscard]] int hf__servers_connect(hf__redlock *store, hf_error *err);
void              hf__servers_close(hf__redlock *store);
void              hf__servers_free_startup(hf__redlock *store); /* after all connections were closed */

/* When to stop waiting for a request that begins now: after wait_us, and the round trips that it may need. */
int64_t hf__server_deadline_us(const hf__server *server, int64_t now_us, int64_t wait_us);

/* The same with the time that a responsive server gets. */
int64_t hf__server_reply_deadline_us(const hf__server *server, int64_t now_us);

bool hf__server_is_silent(const hf__server *server, int64_t now_us);

/* Whether the server is silent while the others form a majority. No round waits for such a server. */
bool hf__server_is_skippable(const hf__server *server, int64_t now_us);

/* Returns false for a skippable server that has a request pending or was probed recently. */
bool hf__server_may_send(hf__server *server, int64_t now_us);
void hf__server_on_sent(hf__server *server, int64_t now_us);

/* Records that a request with this deadline has ended with this status. */
void hf__server_on_done(hf__server *server, int status, int64_t deadline_us);

/* Whether the server's reply counts. If it does not, this writes `reason`, which may be NULL. */
bool hf__server_votes(hf__server *server, char *reason, size_t size);

/* Converts a local time to the server's clock. */
int64_t hf__server_not_after_us(const hf__server *server, int64_t at_us);

#endif

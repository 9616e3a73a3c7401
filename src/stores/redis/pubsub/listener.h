/* SPDX-License-Identifier: MIT */
/*
 * The pub/sub listener: a second connection, subscribed to the channels that the client's waiters need. It opens at
 * the first watch and closes shortly after the last unwatch. A waiting thread reads it in doze(), or else the event
 * loop does.
 *
 * Each client has its own channel (hf__layout_own_channel), where Holdfast's scripts publish the name or claim that
 * may proceed. Releases by Redisson clients arrive on Redisson's channels, with one subscription per channel for any
 * number of waiters. An unused subscription is kept for HF__LINGER_MS, because a waiter often waits again.
 *
 * To detect missed messages, an attempt stores hf__listener_event_count() in the cookie before it is sent, and
 * watch() compares. If the claim's channels were confirmed before the attempt, nothing was missed and nothing is
 * posted. In this steady state, waiting costs no command. If a channel was confirmed since, watch() posts at once.
 * If one is still unconfirmed, its confirmation posts. After a reconnect the listener subscribes again and all
 * waiters retry.
 *
 * If the server denies or ignores SUBSCRIBE, or refuses the connection, hf__listener_unavailable() becomes true. All
 * waiters are woken, and attempts return a short random again_ms so that they poll. The listener retries
 * periodically.
 *
 * Locks: listener->mutex is never held while posting or during a blocking system call.
 *
 * A release wakes only one waiter. If that waiter's process is stopped, the lock stays free until a newcomer takes it
 * or another waiter retries, which each does within a third of its lease. A waiter for a fair lock goes to the end of
 * the queue if its pub/sub connection is down when its turn comes. A waiter for a fair read-write lock or a fair
 * semaphore also loses its place if it is paused for the time of fair-wait=.
 */
#ifndef HF_REDIS_LISTENER_H
#define HF_REDIS_LISTENER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <holdfast/store.h>

#include "stores/net/event_loop.h"
#include "stores/redis/connection/multiplexer.h"
#include "stores/redis/protocol/config.h"

typedef struct hf__listener hf__listener;

/* Does not connect yet. The arguments must outlive the listener. It only accepts the server that `mux` is connected
 * to, or any server if `mux` is NULL. Returns HF_OK or HF_EEXHAUSTED. */
[[nodiscard]] int hf__listener_open(hf__listener **listener, const hf__redis_config *config, hf__endpoint *endpoint,
                                    const hf_store_env *env, hf__event_loop *loop, hf__multiplexer *mux, hf_error *err);
void              hf__listener_close(hf__listener *listener); /* nothing is posted afterwards; NULL is allowed */

/* In a cluster: sets the first event number, to distinguish this node's events from those of others. Call before
 * use. */
void hf__listener_set_event_base(hf__listener *listener, int64_t base);

bool hf__listener_is_watched(const hf__listener *listener);

/* In a cluster: wakes the waiters whose slots, set in the bitmap, have moved to another node. */
void hf__listener_slots_moved(hf__listener *listener, const uint8_t *slots);

/* Reconnects at once. Call after hf__endpoint_set(), from any thread. */
void hf__listener_switch_server(hf__listener *listener);

/* These implement the store's watch, unwatch, doze and rouse. The cookie selects the channels (protocol/layout.h).
 * `slot` matters only in a cluster. */
void hf__listener_watch(hf__listener *listener, const hf_claim *claim, bool dozes, int slot);
void hf__listener_unwatch(hf__listener *listener, const hf_claim *claim);
void hf__listener_doze(hf__listener *listener, int64_t until_us);
void hf__listener_wake(hf__listener *listener);

/* Read this before sending an attempt, and store it in the cookie when the reply arrives. */
int64_t hf__listener_event_count(const hf__listener *listener);

/* Whether waiters must poll, because subscribing fails or the URL has news=no. Read it after
 * hf__listener_event_count(). */
bool hf__listener_unavailable(const hf__listener *listener);

/* Like hf__listener_unavailable(), and also copies the reason. */
bool hf__listener_unavailable_reason(hf__listener *listener, char *reason, size_t size);

#endif

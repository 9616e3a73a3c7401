/* SPDX-License-Identifier: MIT */
/* A listener's connection: it connects, subscribes, and turns messages into posts. listener.c chooses the thread. */
#ifndef HF_REDIS_LISTENER_IO_H
#define HF_REDIS_LISTENER_IO_H

#include "stores/redis/pubsub/listener_state.h"

/* Returns true if notifications were available until now, and all waiters must then be woken. The flag is written
 * before the event count, so a thread that reads them in the opposite order misses neither. The caller holds the
 * mutex. */
__attribute__((format(printf, 2, 3))) bool hf__listener_set_unavailable(hf__listener *listener, const char *format,
                                                                        ...);

/* A connection that had worked is replaced at once, subject to a rate limit. The caller holds the mutex, and no
 * other thread may be reading. */
void hf__listener_on_connection_lost(hf__listener *listener, int64_t now_us);

/* Sends the commands that the table calls for. After a failure it interrupts the connection, and the reader then
 * drops it. The caller holds the mutex. */
void hf__listener_send_commands(hf__listener *listener, int64_t now_us);

/* Sends due commands and closes a broken or idle connection. Returns true if all waiters must be woken after the
 * unlock. The caller holds the mutex. */
bool hf__listener_maintain(hf__listener *listener, int64_t now_us);

/* When hf__listener_maintain() is due. The second form includes hf__listener_continue_connect(). */
int64_t hf__listener_maintenance_due_us(const hf__listener *listener);
int64_t hf__listener_step_due_us(const hf__listener *listener);

/* Returns true if all waiters must be woken. The caller holds the mutex, which is released temporarily. */
bool hf__listener_continue_connect(hf__listener *listener, int64_t now_us);

void hf__listener_post_all(const hf__listener *listener);

/* Frees `claims`. */
void hf__listener_post_claims(const hf__listener *listener, hf_id *claims, size_t count);

/* Receives once and posts the notifications. Returns a negative status if the connection is broken. Only the reader
 * calls this, without the mutex. */
[[nodiscard]] int hf__listener_receive(hf__listener *listener, hf__connection *conn, hf_error *err);

#endif

/* SPDX-License-Identifier: MIT */
/*
 * Local queues reduce the load on a store that does not order waiters. A client's waiters for the same name, kind,
 * mode, weight and request (hf_once) form a queue, and only its head sends attempts.
 *
 * Every hand-over still goes through the store, so that the fence rises. When this client releases a grant, the
 * head's attempt follows the release in the same write. After LOCAL_GRANTS_MAX such grants in a row, the head yields
 * once to waiters of other clients. While this client holds the name exclusively, the head sends nothing for a third
 * of the lease.
 *
 * When a reader is granted, all readers of its queue send their attempts at once. The store refuses them if a writer
 * has begun to wait meanwhile, and they then form a queue again. Otherwise each release would wake them all.
 *
 * All functions run under the client's mutex.
 */
#ifndef HF_CORE_LOCAL_QUEUE_H
#define HF_CORE_LOCAL_QUEUE_H

#include "base/table.h"
#include "core/client/acquire_state.h"

struct hf__held_grant;

/* Returns true if the acquire should join a local queue. */
bool hf__local_queue_applies(const hf__acquire *acquire);

/* Appends the acquire to its queue. Returns false if out of memory. */
bool hf__local_queue_join(hf__acquire *acquire);

/* Call after a refusal. A reader that is in no queue joins one. Unless it is the head, its waiter is muted until it
 * becomes the head or the queue is emptied. It keeps its place in the store, and need not yield to later writers. */
void hf__local_queue_rejoin(hf__acquire *acquire);

/* Removes the acquire from its queue, if it is in one. `held` is the grant that it got, or NULL. Wakes the new head,
 * unless this client holds the name exclusively. */
void hf__local_queue_leave(hf__acquire *acquire, struct hf__held_grant *held);

/* Empties the acquire's queue, if it is in one. All members then send their own attempts at once. */
void hf__local_queue_dissolve(hf__acquire *acquire);

/* Returns true while the acquire is not the head, or this client holds the name itself. */
bool hf__local_queue_must_wait(const hf__acquire *acquire, int64_t now_us);

/* Returns when the head sends an attempt even though this client holds the name; HF_NEVER_US for other members. */
int64_t hf__local_queue_attempt_us(const hf__acquire *acquire);

/* Returns the first member of the acquire's queue, or the acquire itself if it is in none. */
const hf__acquire *hf__local_queue_head(const hf__acquire *acquire);

/* Saves a member's refusal or failure for the other members. */
void hf__local_queue_save_status(const hf__acquire *acquire, int64_t now_us);

/* Copies the saved status to a member that timed out without an attempt. Returns false if none is usable. */
bool hf__local_queue_load_status(hf__acquire *acquire);

/* Call when a grant is being released. Returns the head that may be granted the name next, or NULL. */
hf__acquire *hf__local_queue_successor(struct hf__held_grant *held);

/* Returns true if the next hand-over must yield to waiters of other clients. */
bool hf__local_queue_must_yield(const hf__acquire *head);

/* Call when the head's hand-over is prepared. A hand-over that yields restarts the count of local grants. */
void hf__local_queue_handed_over(const hf__acquire *head);

/* Call when a grant ends without a hand-over. */
void hf__local_queue_grant_ended(struct hf__held_grant *held);

#endif

/* SPDX-License-Identifier: MIT */
/*
 * One acquire as a state machine. Each step returns the next action: send the request, sleep, or stop. A driver
 * performs the action and calls the next step, so the state machine never blocks and never begins a request itself.
 * The drivers are acquire_blocking.c, on the caller's thread, and worker.c.
 *
 *      begin --> SEND --on_reply--> SLEEP --on_wake--> SEND ... DONE
 *
 * Each function locks the client's mutex itself, unless its comment says "Under the mutex".
 */
#ifndef HF_CORE_ACQUIRE_H
#define HF_CORE_ACQUIRE_H

#include "core/machines/claim_steps.h"

/* The three steps. With `by_handle` the handle owns the grant, whatever its options say. `bounds` may be NULL. */
[[nodiscard]] enum hf__next hf__acquire_begin(hf__acquire *acquire, hf_lock *lock, int64_t wait_ms, bool by_handle,
                                              const hf__bounds *bounds);
[[nodiscard]] enum hf__next hf__acquire_on_reply(hf__acquire *acquire);
[[nodiscard]] enum hf__next hf__acquire_on_wake(hf__acquire *acquire);

/* Call if a driver begins the first request long after hf__acquire_begin(). The lease then counts from now. */
void hf__acquire_refresh(hf__acquire *acquire);

/* Under the mutex. The driver calls it before each sleep. From then on, a releasing thread may use the request. */
void hf__acquire_park(hf__acquire *acquire);

/* Under the mutex. Returns true if hf__acquire_on_wake() has work to do. */
bool hf__acquire_is_due(const hf__acquire *acquire, int64_t now_us);

/* Under the mutex, while `released` is being released. Prepares the attempt of the next waiter in the local queue
 * and returns that waiter, or NULL. The caller must begin the waiter's request right after the release, without the
 * mutex, even if the release fails. */
hf__acquire *hf__acquire_hand_over(struct hf__held_grant *released, int64_t now_us);

/* Under the mutex. Makes the acquire end with HF_CANCELLED at its next step. */
void hf__acquire_cancel(hf__acquire *acquire);

/* Under the mutex. The same for each acquire of the client whose stop is requested. */
void hf__acquires_notice_stops(hf_client *client);

#endif

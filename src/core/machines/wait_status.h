/* SPDX-License-Identifier: MIT */
/* Telling the caller what an acquire waits for. */
#ifndef HF_CORE_WAIT_STATUS_H
#define HF_CORE_WAIT_STATUS_H

#include <holdfast.h>

/* Fills `err` with the holder, and with the place in the queue unless that is 0. Returns HF_BUSY. */
int hf__fail_busy(const hf_lock *lock, const hf_holder *holder, int64_t place, hf_error *err);

/* Adds to the text of HF_BUSY that the end of a job's period has ended the wait. */
void hf__note_period_end(hf_error *err);

/* Under the mutex. Whether an attempt in the window waits for the store's replicas, and so delays those behind it. */
[[nodiscard]] bool hf__store_awaits_replicas(const hf_client *client);

/* Says so in `err`. Returns HF_ENOQUORUM. */
[[nodiscard]] int hf__fail_unconfirmed(const hf_client *client, hf_error *err);

/* Under the mutex. Sets the gauges `unanswered` and `unconfirmed`. */
void hf__count_delayed_acquires(const hf_client *client, hf_snapshot *stats);

/* Implements hf_wait_status() for a single lock. */
[[nodiscard]] int hf__acquire_wait_status(hf_lock *lock, hf_error *err);

#endif

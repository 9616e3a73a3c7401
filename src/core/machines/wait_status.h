/* SPDX-License-Identifier: MIT */
/* Telling the caller what an acquire waits for. */
#ifndef HF_CORE_WAIT_STATUS_H
#define HF_CORE_WAIT_STATUS_H

#include <holdfast.h>

/* Fills `err` with the holder, and with the place in the queue unless that is 0. Returns HF_BUSY. */
int hf__fail_busy(const hf_lock *lock, const hf_holder *holder, int64_t place, hf_error *err);

/* Adds to the text of HF_BUSY that the end of a job's period has ended the wait. */
void hf__note_period_end(hf_error *err);

/* Implements hf_wait_status() for a single lock. */
int hf__acquire_wait_status(hf_lock *lock, hf_error *err);

#endif

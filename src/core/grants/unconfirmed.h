/* SPDX-License-Identifier: MIT */
/*
 * The outcome of a pending release, which its handle keeps for hf_await_release(). The handle owns the record.
 * The record and the pending release point to each other until one of them ends. All functions but the last run under
 * the client's mutex.
 */
#ifndef HF_CORE_UNCONFIRMED_H
#define HF_CORE_UNCONFIRMED_H

#include "core/client/grant_state.h"

/* Makes the handle follow this release, in place of an earlier one. Without memory it follows none. */
void hf__unconfirmed_follow(hf_lock *lock, hf__held_grant *held, const hf_request *failed);

/* Takes the reply to a retry. */
void hf__unconfirmed_on_reply(hf__held_grant *held, const hf_request *retry);

/* The retries have ended, with or without a reply. */
void hf__unconfirmed_end(hf__held_grant *held);

void hf__unconfirmed_free(hf_lock *lock);

/* Implements hf_await_release() for a single lock. */
[[nodiscard]] int hf__unconfirmed_await(hf_lock *lock, int64_t until_us, hf_error *err);

#endif

/* SPDX-License-Identifier: MIT */
/* What the attempt of a set shares with that of one claim. The head of lua/attempt_mutex.lua has the meanings. */
#ifndef HF_REDIS_ATTEMPT_H
#define HF_REDIS_ATTEMPT_H

#include "stores/redis/locks/operation_state.h"

enum hf__attempt_result : int64_t {
    HF__RESULT_INVALID = -1,
    HF__RESULT_REFUSED,
    HF__RESULT_GRANTED,
    HF__RESULT_CONFLICT,
    HF__RESULT_LATE,
    HF__RESULT_TOMBSTONE,
    HF__RESULT_MARKED,
};

/* These append ARGV[3] and ARGV[5]. */
void hf__attempt_add_deadline(hf__operation *op);
void hf__attempt_add_fence_keep(hf__operation *op);

/* Returns the note to store with the claim. It is "" if the client info says the same for long enough. */
[[nodiscard]] const char *hf__attempt_note(const hf__redis *store, const hf_claim *claim);

[[nodiscard]] enum hf__attempt_result hf__attempt_result(const redisReply *reply);

/* Sets the request's status from a reply that has no verdict. */
void hf__attempt_parse_failure(hf__operation *op, const redisReply *reply);

/* The core forgets a refused claim that left nothing in the store. But an earlier copy of a repeated attempt may
 * still arrive and be granted. Reporting a failure makes the core release the claim. */
void hf__attempt_fail_if_repeated(hf__operation *op);

#endif

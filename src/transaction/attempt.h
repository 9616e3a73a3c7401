/* SPDX-License-Identifier: MIT */
/* One database transaction, from its beginning to its commit or rollback. */
#ifndef HF_TRANSACTION_ATTEMPT_H
#define HF_TRANSACTION_ATTEMPT_H

#include "transaction/plan.h"

/*
 * Runs the work under these stamps, unless its key is done, and sets the plan's outcome. A plan without a work only
 * looks for the mark, and gets HF_MISMATCH if there is none. `result` is empty, and gets the result's stored form.
 */
[[nodiscard]] int hf__tx_attempt(const hf__plan *plan, hf__stamps stamps, hf__buffer *result);

#endif

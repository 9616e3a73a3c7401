/* SPDX-License-Identifier: MIT */
/* What orders grants at a resource: the epoch in a fence, and the text of a stamp. */
#ifndef HF_CORE_STAMP_H
#define HF_CORE_STAMP_H

#include <holdfast/store.h>

/* The parts of a stamp that the store does not know. */
typedef struct hf__issue {
    int64_t epoch;
    int64_t wall_ms; /* when the attempt that got the grant was sent; 0: a token does not say */
} hf__issue;

/* Removes the option "epoch" from the URL, so that no store sees it. Returns HF_OK or HF_EINVALID. */
[[nodiscard]] int hf__epoch_take(int64_t *epoch, hf_url *url, hf_error *err);

/* Returns the fence that callers see for a store's fence. */
int64_t hf__fence_in_epoch(int64_t fence, int64_t epoch);

/* Returns HF_OK, or HF_EUNSUPPORTED with the reason why this grant has no stamp. */
[[nodiscard]] int hf__stamp_format(char stamp[HF_STAMP_SIZE], const hf_claim *claim, hf__issue issue, hf_error *err);

#endif

/* SPDX-License-Identifier: MIT */
/*
 * The numbers in $HOLDFAST_PERMIT. The holder of a permit also holds the lowest free companion (common/companion.h).
 * Two commands must never share a number, so the loss of a companion counts as the loss of the lock.
 */
#ifndef CLI_NUMBERS_H
#define CLI_NUMBERS_H

#include <holdfast.h>

#include "common/companion.h"

struct numbers {
    hf_lock *companions[COMPANION_WEIGHT_MAX];
    int      values[COMPANION_WEIGHT_MAX];
    int      count;
};

/* Returns the shortest time that is left of `lock` and of the companions. */
int64_t numbers_left_ms(const struct numbers *numbers, hf_lock *lock);

/* Writes "HOLDFAST_PERMIT=0,1". */
void numbers_format(const struct numbers *numbers, char *text, size_t size);

/* Releases and frees the companions, within one server timeout. Returns false if one of them was lost. */
[[nodiscard]] bool numbers_release(struct numbers *numbers, hf_client *client);

#endif

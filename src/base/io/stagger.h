/* SPDX-License-Identifier: MIT */
/* How long a silent address holds back the next one, on every store that has a choice of addresses. */
#ifndef HF_BASE_STAGGER_H
#define HF_BASE_STAGGER_H

#include <stddef.h>
#include <stdint.h>
#include <sys/param.h>

#include "base/time/clock.h"

/* 250 ms, as in RFC 8305. It is less if the first eight addresses would not all begin within half the timeout. */
static inline int64_t hf__stagger_us(int64_t timeout_us, size_t addresses)
{
    int64_t share_us = timeout_us / 2 / (int64_t)MIN(addresses + 1, 8);

    return MIN(MAX(share_us, 1), 250 * HF_US_PER_MS);
}

#endif

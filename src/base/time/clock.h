/* SPDX-License-Identifier: MIT */
/*
 * The only source of time. All waits and deadlines use hf__now_us(), which counts suspend and never jumps. Wall time
 * never decides a local deadline. Tests can replace both clocks.
 */
#ifndef HF_BASE_CLOCK_H
#define HF_BASE_CLOCK_H

#include <stdint.h>

#include "base/os/time.h"

/* Microseconds since the boot; on Linux that is CLOCK_BOOTTIME. */
int64_t hf__now_us(void);

/* Microseconds of wall time since 1970. */
int64_t hf__wall_us(void);

/* Returns from_us plus ms, or HF_NEVER_US if the sum overflows or ms is HF_FOREVER. */
int64_t hf__after_ms(int64_t from_us, int64_t ms);

/* Milliseconds from now_us until then_us, rounded down, at least 0. */
int64_t hf__ms_until(int64_t then_us, int64_t now_us);

/* Tests can install a clock while no client is open. NULL restores the system's clock. */
typedef struct hf__clock {
    int64_t (*now_us)(void);
    int64_t (*wall_us)(void);
} hf__clock;

void hf__clock_replace(const hf__clock *clock);

#endif

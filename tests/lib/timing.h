/* SPDX-License-Identifier: MIT */
/* Milliseconds on CLOCK_BOOTTIME and a sleep, for code that does not link cmocka. */
#ifndef HF_TESTS_TIMING_H
#define HF_TESTS_TIMING_H

#include <stdint.h>
#include <time.h>

static inline int64_t timing_now_ms(void)
{
    struct timespec t;

    clock_gettime(CLOCK_BOOTTIME, &t);
    return (int64_t)t.tv_sec * 1000 + t.tv_nsec / 1000000;
}

static inline void timing_sleep_ms(long ms)
{
    struct timespec t = {.tv_sec = ms / 1000, .tv_nsec = ms % 1000 * 1000000};

    nanosleep(&t, NULL);
}

#endif

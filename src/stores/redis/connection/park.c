/* SPDX-License-Identifier: MIT */
/* Futex sleep and wake. See park.h. */
#include "stores/redis/connection/park.h"

#include "base/os/futex.h"
#include "base/threads/thread.h"
#include "base/time/clock.h"

int hf__park_sleep(hf__park *park, int64_t until_us)
{
    int64_t left_us = until_us - hf__now_us();
    int     value = atomic_load(&park->value);

    if (value != 0 || left_us <= 0)
        return value;
    if (left_us > HF_WAIT_SLICE_MS * HF_US_PER_MS)
        left_us = HF_WAIT_SLICE_MS * HF_US_PER_MS;
    hf__futex_wait(&park->value, 0, left_us);
    return atomic_load(&park->value);
}

void hf__park_set(hf__park *park, int value)
{
    atomic_store(&park->value, value);
}

void hf__park_wake(const hf__park *park)
{
    hf__futex_wake(&park->value);
}

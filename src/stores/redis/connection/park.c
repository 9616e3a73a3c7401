/* SPDX-License-Identifier: MIT */
/* Futex sleep and wake. See park.h. */
#include "stores/redis/connection/park.h"

#include <linux/futex.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/thread.h"

int hf__park_sleep(hf__park *park, int64_t until_us)
{
    int64_t         left_us = until_us - hf__now_us();
    int             value = atomic_load(&park->value);
    struct timespec left;

    if (value != 0 || left_us <= 0)
        return value;
    if (left_us > HF_WAIT_SLICE_MS * HF_US_PER_MS)
        left_us = HF_WAIT_SLICE_MS * HF_US_PER_MS;
    left.tv_sec = (time_t)(left_us / HF_US_PER_S);
    left.tv_nsec = (long)(left_us % HF_US_PER_S) * 1000;
    syscall(SYS_futex, &park->value, FUTEX_WAIT_PRIVATE, 0, &left, NULL, 0);
    return atomic_load(&park->value);
}

void hf__park_set(hf__park *park, int value)
{
    atomic_store(&park->value, value);
}

void hf__park_wake(const hf__park *park)
{
    syscall(SYS_futex, &park->value, FUTEX_WAKE_PRIVATE, 1, NULL, NULL, 0);
}

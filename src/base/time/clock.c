/* SPDX-License-Identifier: MIT */
/* The system's clocks, replaceable by tests. */
#include "base/time/clock.h"

#include <stddef.h>
#include <time.h>

#include "base/os/system.h"

static int64_t system_wall_us(void)
{
    return hf__read_clock_us(CLOCK_REALTIME);
}

static const hf__clock  system_clock = {hf__os_now_us, system_wall_us};
static const hf__clock *current = &system_clock;

int64_t hf__now_us(void)
{
    return current->now_us();
}

int64_t hf__wall_us(void)
{
    return current->wall_us();
}

void hf__clock_replace(const hf__clock *clock)
{
    current = clock != NULL ? clock : &system_clock;
}

int64_t hf__after_ms(int64_t from_us, int64_t ms)
{
    if (ms >= (HF_NEVER_US - from_us) / HF_US_PER_MS)
        return HF_NEVER_US;
    return from_us + ms * HF_US_PER_MS;
}

int64_t hf__ms_until(int64_t then_us, int64_t now_us)
{
    if (then_us <= now_us)
        return 0;
    return (then_us - now_us) / HF_US_PER_MS;
}

/* SPDX-License-Identifier: MIT */
#include "transaction/session/wait.h"

#include <time.h>

#include "base/error.h"
#include "base/id.h"
#include "base/time/clock.h"

#define SLICE_US 20000 /* a pause notices its stop after this time */

hf__wait hf__wait_begin(int64_t wait_ms, const hf_stop *stop)
{
    return (hf__wait){hf__after_ms(hf__now_us(), wait_ms), stop};
}

int64_t hf__wait_left_ms(hf__wait wait)
{
    return wait.until_us == HF_NEVER_US ? HF_FOREVER : hf__ms_until(wait.until_us, hf__now_us());
}

int64_t hf__wait_left_in_database_ms(hf__wait wait)
{
    return wait.until_us == HF_NEVER_US ? HF_DATABASE_WAIT_MS : hf__wait_left_ms(wait);
}

void hf__wait_exclude(hf__wait *wait, int64_t begun_us)
{
    int64_t spent_us = hf__now_us() - begun_us;

    if (wait->until_us < HF_NEVER_US - spent_us)
        wait->until_us += spent_us;
}

int hf__wait_check_stop(const hf_stop *stop, hf_error *err)
{
    return hf_stop_requested(stop) ? hf__fail(err, HF_CANCELLED, "the wait was cancelled") : HF_OK;
}

int hf__wait_pause(int64_t max_ms, const hf_stop *stop, hf_error *err)
{
    for (int64_t us = hf__random_below(max_ms * HF_US_PER_MS); us > 0 && !hf_stop_requested(stop); us -= SLICE_US)
        nanosleep(&(struct timespec){.tv_nsec = (us < SLICE_US ? us : SLICE_US) * 1000}, NULL);
    return hf__wait_check_stop(stop, err);
}

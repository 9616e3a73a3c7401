/* SPDX-License-Identifier: MIT */
/*
 * A stop is one word of the caller's, which a waiter reads before each sleep. A request sets it and rings the bell of
 * every client that has had a stoppable wait. That client's worker then wakes the waiters.
 */
#include <holdfast.h>

#include "base/threads/bell.h"

void hf_stop_request(hf_stop *stop)
{
    if (stop == NULL)
        return;
    __atomic_store_n(&stop->requested, 1, __ATOMIC_SEQ_CST);
    hf__bells_ring();
}

bool hf_stop_requested(const hf_stop *stop)
{
    return stop != NULL && __atomic_load_n(&stop->requested, __ATOMIC_SEQ_CST) != 0;
}

void hf_stop_reset(hf_stop *stop)
{
    if (stop != NULL)
        __atomic_store_n(&stop->requested, 0, __ATOMIC_SEQ_CST);
}

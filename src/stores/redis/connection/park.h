/* SPDX-License-Identifier: MIT */
/*
 * A futex on which a thread sleeps until another thread sets a value. The waker needs no lock that the sleeper would
 * then wait for. The sleeper may continue, and free the park, as soon as the value is set.
 */
#ifndef HF_REDIS_PARK_H
#define HF_REDIS_PARK_H

#include <stdatomic.h>
#include <stdint.h>

typedef struct hf__park {
    atomic_int value; /* 0: sleep */
} hf__park;

/* Sleeps until the value is nonzero, and returns it. Returns 0 at until_us, or after HF_WAIT_SLICE_MS at most. */
int hf__park_sleep(hf__park *park, int64_t until_us);

/* Waking has two steps, so that the second can run after all locks are released. hf__park_wake() never dereferences
 * the pointer, so the park may be gone by then. */
void hf__park_set(hf__park *park, int value);
void hf__park_wake(const hf__park *park);

#endif

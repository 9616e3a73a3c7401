/* SPDX-License-Identifier: MIT */
/* Waits that a signal can interrupt. Call them with the GIL; they release it. */
#ifndef HOLDFAST_PYTHON_WAIT_H
#define HOLDFAST_PYTHON_WAIT_H

#include <Python.h>
#include <holdfast.h>
#include <stdatomic.h>

#include "lock_set.h"
#include "system.h"

/* The attempts that the main thread makes before its waits. The library counts each as an acquire of its own. */
typedef struct first_attempts {
    int64_t       granted_ms;   /* of the client's last grant; only the main thread uses it */
    atomic_bool   is_undecided; /* one has begun, and is not yet counted below */
    atomic_ullong busy, failed; /* those that a wait has followed */
} first_attempts;

/* event_take() without the GIL. */
bool wait_for_event(event *e, int64_t wait_ms);

/*
 * hf_acquire() that runs Python's signal handlers while it waits. If a handler raises, the wait ends with that
 * exception set. The status may be HF_OK even then. If the store is slow to confirm the withdrawal, the handle is freed
 * in the background and *lock becomes NULL. `first` belongs to the client. `set` is that of an hf_all, or NULL.
 */
int wait_for_lock(hf_lock **lock, lock_set *set, int64_t wait_ms, first_attempts *first, hf_error *err);

/* An application's tests may fake Python's wall clock, so the package passes monotonic times. 0 stays 0. */
static inline int64_t wall_ms(int64_t monotonic_ms)
{
    return monotonic_ms == 0 ? 0 : monotonic_ms - steady_ms() + real_ms();
}

#endif

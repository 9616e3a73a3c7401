/* SPDX-License-Identifier: MIT */
/*
 * A fan-out acquires or releases several members of an hf_all side by side, so that they share their round trips. The
 * calling thread begins each member's call, because it may be the owner. The members' workers do the rest.
 *
 * Its mutex is a leaf. It guards `pending`, and is held during `each`.
 */
#ifndef HF_CORE_FAN_OUT_H
#define HF_CORE_FAN_OUT_H

#include <pthread.h>

#include "core/client/acquire_state.h"

typedef struct hf__fan_out {
    /* The caller sets these. */
    void (*each)(void *arg, hf_lock *member, int status, const hf_error *err); /* takes one member's outcome */
    void (*then)(void *arg); /* runs on a worker's thread after the last outcome; NULL: the fan-out blocks instead */
    void      *arg;
    hf_client *reporter; /* with `then`: the client whose closing cancels the acquires */

    pthread_mutex_t mutex;
    pthread_cond_t  ended;
    size_t          pending;
} hf__fan_out;

/* Both return true if the fan-out has ended. Otherwise `then` is called, and may already have freed the arguments. */
bool hf__fan_out_acquire(hf__fan_out *fan, hf_lock *const members[], size_t count, int64_t wait_ms, hf__bounds bounds);

/* Begins with the last member, as for nested locks. bound_us is as in hf__release_until(). */
bool hf__fan_out_release(hf__fan_out *fan, hf_lock *const members[], size_t count, int64_t bound_us);

#endif

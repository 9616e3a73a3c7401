/* SPDX-License-Identifier: MIT */
/*
 * A lock that is waited for until a deadline, first come, first served. For what takes long: a database connection that
 * many threads share. (A plain mutex lets the luckiest thread in, and its timed forms either follow the wall clock or
 * are unknown to ThreadSanitizer.)
 */
#ifndef HF_BASE_FAIR_MUTEX_H
#define HF_BASE_FAIR_MUTEX_H

#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>

struct hf__fair_mutex_waiter;

typedef struct hf__fair_mutex {
    pthread_mutex_t               mutex; /* of the rest; held for moments only */
    bool                          taken;
    unsigned                      waiting;
    struct hf__fair_mutex_waiter *waiters;
} hf__fair_mutex;

void hf__fair_mutex_init(hf__fair_mutex *lock);
void hf__fair_mutex_finish(hf__fair_mutex *lock);

/* False: not ours by until_us (hf__now_us). A free turn is taken whatever the time. */
bool hf__fair_mutex_lock(hf__fair_mutex *lock, int64_t until_us);
void hf__fair_mutex_unlock(hf__fair_mutex *lock);

#endif

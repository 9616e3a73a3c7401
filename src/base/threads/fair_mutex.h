/* SPDX-License-Identifier: MIT */
/*
 * A first-come, first-served mutex with a deadline, for long critical sections such as the use of a shared database
 * connection. A pthread mutex is not fair, and its timed forms either follow the wall clock or are unknown to
 * ThreadSanitizer.
 *
 * A waiter may offer its work to the holder. One thread then does the work of many, which saves their hand-overs.
 */
#ifndef HF_BASE_FAIR_MUTEX_H
#define HF_BASE_FAIR_MUTEX_H

#include <pthread.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct hf__fair_mutex_waiter;

typedef struct hf__fair_mutex {
    pthread_mutex_t               mutex; /* guards the other fields; held only briefly */
    bool                          taken;
    unsigned                      waiting;
    struct hf__fair_mutex_waiter *waiters;
    struct hf__fair_mutex_waiter *served; /* the holder has taken their work */
} hf__fair_mutex;

void hf__fair_mutex_init(hf__fair_mutex *lock);
void hf__fair_mutex_finish(hf__fair_mutex *lock);

/* Returns false on a timeout at until_us (hf__now_us). A free mutex is locked even if that time has passed. */
bool hf__fair_mutex_lock(hf__fair_mutex *lock, int64_t until_us);

/* The same, but ahead of all waiters that are not urgent. */
bool hf__fair_mutex_lock_urgent(hf__fair_mutex *lock, int64_t until_us);

typedef enum hf__fair_mutex_result {
    HF__FAIR_MUTEX_TIMED_OUT,
    HF__FAIR_MUTEX_LOCKED,
    HF__FAIR_MUTEX_SERVED, /* a holder has taken the work, and has unlocked since */
} hf__fair_mutex_result;

/* Waits like these two, and offers `work` meanwhile unless that is NULL. Once it is taken, until_us does not apply. */
hf__fair_mutex_result hf__fair_mutex_offer(hf__fair_mutex *lock, void *work, bool urgent, int64_t until_us);

/* For the holder. These look at the first waiter only, so no waiter is overtaken. NULL: it offers nothing. */
bool  hf__fair_mutex_has_offer(hf__fair_mutex *lock);
void *hf__fair_mutex_take_offer(hf__fair_mutex *lock);

void hf__fair_mutex_unlock(hf__fair_mutex *lock);

#endif

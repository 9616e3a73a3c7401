/* SPDX-License-Identifier: MIT */
/* The unlocking thread hands the lock directly to the first waiter. */
#include "base/fair_mutex.h"

#include <utlist.h>

#include "base/clock.h"
#include "base/thread.h"

typedef struct hf__fair_mutex_waiter {
    struct hf__fair_mutex_waiter *prev, *next;
    pthread_cond_t                cond;
    bool                          urgent, acquired;
} hf__fair_mutex_waiter;

void hf__fair_mutex_init(hf__fair_mutex *lock)
{
    pthread_mutex_init(&lock->mutex, NULL);
    lock->taken = false;
    lock->waiting = 0;
    lock->waiters = NULL;
}

void hf__fair_mutex_finish(hf__fair_mutex *lock)
{
    pthread_mutex_destroy(&lock->mutex);
}

static void enqueue(hf__fair_mutex *lock, hf__fair_mutex_waiter *waiter)
{
    hf__fair_mutex_waiter *behind = waiter->urgent ? lock->waiters : NULL;

    while (behind != NULL && behind->urgent)
        behind = behind->next;
    DL_PREPEND_ELEM(lock->waiters, behind, waiter); /* appends if that is NULL */
}

/* Under lock->mutex. The unlocking thread removes the waiter that it picks from the list. */
static bool wait_in_queue(hf__fair_mutex *lock, bool urgent, int64_t until_us)
{
    hf__fair_mutex_waiter waiter = {.urgent = urgent};

    hf__cond_init(&waiter.cond);
    enqueue(lock, &waiter);
    lock->waiting++;
    while (!waiter.acquired && hf__now_us() < until_us)
        hf__cond_wait_until(&waiter.cond, &lock->mutex, until_us);
    lock->waiting--;
    if (!waiter.acquired)
        DL_DELETE(lock->waiters, &waiter);
    pthread_cond_destroy(&waiter.cond);
    return waiter.acquired;
}

static bool take(hf__fair_mutex *lock, bool urgent, int64_t until_us)
{
    bool acquired = true;

    pthread_mutex_lock(&lock->mutex);
    if (lock->taken)
        acquired = wait_in_queue(lock, urgent, until_us);
    else
        lock->taken = true;
    pthread_mutex_unlock(&lock->mutex);
    return acquired;
}

bool hf__fair_mutex_lock(hf__fair_mutex *lock, int64_t until_us)
{
    return take(lock, false, until_us);
}

bool hf__fair_mutex_lock_urgent(hf__fair_mutex *lock, int64_t until_us)
{
    return take(lock, true, until_us);
}

void hf__fair_mutex_unlock(hf__fair_mutex *lock)
{
    hf__fair_mutex_waiter *first;

    pthread_mutex_lock(&lock->mutex);
    first = lock->waiters;
    if (first != NULL) {
        DL_DELETE(lock->waiters, first);
        first->acquired = true;
        pthread_cond_signal(&first->cond);
    } else {
        lock->taken = false;
    }
    pthread_mutex_unlock(&lock->mutex);
}

/* SPDX-License-Identifier: MIT */
/* The unlocking thread hands the lock directly to the first waiter. */
#include "base/threads/fair_mutex.h"

#include <utlist.h>

#include "base/threads/thread.h"
#include "base/time/clock.h"

typedef struct hf__fair_mutex_waiter {
    struct hf__fair_mutex_waiter *prev, *next;
    pthread_cond_t                cond;
    void                         *work;
    bool                          urgent, queued;
    hf__fair_mutex_result         result; /* timed out, until a holder sets another */
} hf__fair_mutex_waiter;

void hf__fair_mutex_init(hf__fair_mutex *lock)
{
    pthread_mutex_init(&lock->mutex, NULL);
    lock->taken = false;
    lock->waiting = 0;
    lock->waiters = lock->served = NULL;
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

/* Under lock->mutex. The holder removes the waiters that it picks from the list. */
static void wait_in_queue(hf__fair_mutex *lock, hf__fair_mutex_waiter *waiter, int64_t until_us)
{
    hf__cond_init(&waiter->cond);
    enqueue(lock, waiter);
    waiter->queued = true;
    lock->waiting++;
    while (waiter->queued && hf__now_us() < until_us)
        hf__cond_wait_until(&waiter->cond, &lock->mutex, until_us);
    while (!waiter->queued && waiter->result == HF__FAIR_MUTEX_TIMED_OUT)
        pthread_cond_wait(&waiter->cond, &lock->mutex);
    lock->waiting--;
    if (waiter->queued)
        DL_DELETE(lock->waiters, waiter);
    pthread_cond_destroy(&waiter->cond);
}

hf__fair_mutex_result hf__fair_mutex_offer(hf__fair_mutex *lock, void *work, bool urgent, int64_t until_us)
{
    hf__fair_mutex_waiter waiter = {.work = work, .urgent = urgent};

    pthread_mutex_lock(&lock->mutex);
    if (lock->taken) {
        wait_in_queue(lock, &waiter, until_us);
    } else {
        lock->taken = true;
        waiter.result = HF__FAIR_MUTEX_LOCKED;
    }
    pthread_mutex_unlock(&lock->mutex);
    return waiter.result;
}

bool hf__fair_mutex_lock(hf__fair_mutex *lock, int64_t until_us)
{
    return hf__fair_mutex_offer(lock, NULL, false, until_us) == HF__FAIR_MUTEX_LOCKED;
}

bool hf__fair_mutex_lock_urgent(hf__fair_mutex *lock, int64_t until_us)
{
    return hf__fair_mutex_offer(lock, NULL, true, until_us) == HF__FAIR_MUTEX_LOCKED;
}

/* This and the next two run under lock->mutex. */
static void *first_offer(const hf__fair_mutex *lock)
{
    return lock->waiters != NULL ? lock->waiters->work : NULL;
}

static hf__fair_mutex_waiter *dequeue(hf__fair_mutex *lock)
{
    hf__fair_mutex_waiter *first = lock->waiters;

    DL_DELETE(lock->waiters, first);
    first->queued = false;
    return first;
}

static void wake(hf__fair_mutex_waiter *waiter, hf__fair_mutex_result result)
{
    waiter->result = result;
    pthread_cond_signal(&waiter->cond);
}

bool hf__fair_mutex_has_offer(hf__fair_mutex *lock)
{
    bool found;

    pthread_mutex_lock(&lock->mutex);
    found = first_offer(lock) != NULL;
    pthread_mutex_unlock(&lock->mutex);
    return found;
}

void *hf__fair_mutex_take_offer(hf__fair_mutex *lock)
{
    void *work;

    pthread_mutex_lock(&lock->mutex);
    work = first_offer(lock);
    if (work != NULL) {
        hf__fair_mutex_waiter *first = dequeue(lock);
        DL_APPEND(lock->served, first);
    }
    pthread_mutex_unlock(&lock->mutex);
    return work;
}

void hf__fair_mutex_unlock(hf__fair_mutex *lock)
{
    hf__fair_mutex_waiter *served;

    pthread_mutex_lock(&lock->mutex);
    lock->taken = lock->waiters != NULL;
    if (lock->taken)
        wake(dequeue(lock), HF__FAIR_MUTEX_LOCKED);
    DL_FOREACH (lock->served, served)
        wake(served, HF__FAIR_MUTEX_SERVED);
    lock->served = NULL;
    pthread_mutex_unlock(&lock->mutex);
}

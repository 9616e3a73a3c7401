/* SPDX-License-Identifier: MIT */
/*
 * hf_acquire() does not return for a signal, and Python runs signal handlers only on its main thread. So the main
 * thread makes one attempt itself, and leaves a longer wait to a helper thread. A handler that returns normally then
 * does not cost the waiter its place in the queue.
 */
#include "wait.h"

#include <pthread.h>
#include <signal.h>
#include <time.h>
#include <unistd.h>

#include "object.h"

#define SIGNAL_CHECK_MS 100 /* for a signal that arrived just before the sleep, or on another thread */

typedef struct helper {
    hf_lock  *lock;
    int64_t   wait_ms;
    hf_error *err;
    int       status;
    sem_t     done;
    pthread_t thread;
} helper;

static int64_t now_ms(clockid_t clock)
{
    struct timespec now;

    clock_gettime(clock, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

bool wait_for_post(sem_t *semaphore, int64_t wait_ms)
{
    int64_t         until_ms = now_ms(CLOCK_REALTIME) + wait_ms;
    struct timespec until = {.tv_sec = until_ms / 1000, .tv_nsec = until_ms % 1000 * 1000000};
    int             result;

    WITHOUT_GIL(result = sem_timedwait(semaphore, &until));
    return result == 0;
}

static void *helper_run(void *arg)
{
    helper *h = arg;

    pthread_setname_np(pthread_self(), "hf-wait");
    h->status = hf_acquire(h->lock, h->wait_ms, NULL, h->err);
    sem_post(&h->done);
    return NULL;
}

static bool helper_start(helper *h)
{
    sigset_t all, before;
    int      result;

    sem_init(&h->done, 0, 0);
    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    result = pthread_create(&h->thread, NULL, helper_run, h);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return result == 0;
}

static int helper_await(helper *h)
{
    pid_t pid = getpid();

    do {
        bool raised = PyErr_CheckSignals() != 0;
        if (getpid() != pid) { /* a handler has forked, and the child has no helper */
            *h->err = (hf_error){0};
            return HF_EFORKED;
        }
        if (raised) {
            hf_cancel(h->lock);
            WITHOUT_GIL(pthread_join(h->thread, NULL));
            return h->status;
        }
    } while (!wait_for_post(&h->done, SIGNAL_CHECK_MS));
    pthread_detach(h->thread);
    return h->status;
}

int wait_for_lock(hf_lock *lock, int64_t wait_ms, hf_error *err)
{
    helper  h = {.lock = lock, .wait_ms = wait_ms, .err = err};
    int64_t begun_ms = now_ms(CLOCK_MONOTONIC);
    int     status;

    WITHOUT_GIL(status = hf_acquire(lock, HF_NOWAIT, NULL, err));
    if (wait_ms == HF_NOWAIT || (status != HF_BUSY && status != HF_EUNREACHABLE && status != HF_ENOQUORUM))
        return status;
    if (wait_ms != HF_FOREVER)
        h.wait_ms -= now_ms(CLOCK_MONOTONIC) - begun_ms - 1; /* rounded so that the wait is never too short */
    if (h.wait_ms <= 0 || PyErr_CheckSignals() != 0)
        return status;
    if (helper_start(&h))
        return helper_await(&h);
    *err = (hf_error){.text = "cannot start the thread that waits for the lock"};
    return HF_EEXHAUSTED;
}

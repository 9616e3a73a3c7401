/* SPDX-License-Identifier: MIT */
/*
 * hf_acquire() does not return for a signal, and Python runs signal handlers only on its main thread. So the main
 * thread leaves the call to a helper thread. A handler that returns normally then does not cost the waiter its place in
 * the queue. A thread per call would slow a busy loop, so right after a grant the main thread makes one attempt itself.
 */
#include "wait.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "object.h"

#define SIGNAL_CHECK_MS 100 /* for a signal that arrived just before the sleep, or on another thread */
#define WITHDRAWAL_MS 100   /* how long an exception waits for the store to confirm the withdrawal */
#define RESPONSIVE_MS 10    /* how long after a grant the store is expected to reply promptly */

typedef struct helper {
    hf_lock    *lock;
    int64_t     wait_ms;
    hf_error    err;
    int         status;
    sem_t       done;
    atomic_bool parted; /* set by the helper when it ends, and by the main thread when it gives up; the second frees */
} helper;

int64_t now_ms(clockid_t clock)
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
    h->status = hf_acquire(h->lock, h->wait_ms, NULL, &h->err);
    if (atomic_exchange(&h->parted, true)) {
        hf_free(h->lock);
        free(h);
    } else {
        sem_post(&h->done);
    }
    return NULL;
}

bool start_thread(void *(*run)(void *), void *arg)
{
    sigset_t  all, before;
    pthread_t thread;
    int       result;

    sigfillset(&all);
    pthread_sigmask(SIG_SETMASK, &all, &before);
    result = pthread_create(&thread, NULL, run, arg);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (result == 0)
        pthread_detach(thread);
    return result == 0;
}

static helper *helper_start(hf_lock *lock, int64_t wait_ms)
{
    helper *h = malloc(sizeof *h);

    if (h == NULL)
        return NULL;
    *h = (helper){.lock = lock, .wait_ms = wait_ms};
    sem_init(&h->done, 0, 0);
    if (start_thread(helper_run, h))
        return h;
    free(h);
    return NULL;
}

static int helper_finish(helper *h, hf_error *err)
{
    int status = h->status;

    *err = h->err;
    free(h);
    return status;
}

static int helper_cancel(helper *h, hf_lock **lock, hf_error *err)
{
    hf_cancel(*lock);
    while (!wait_for_post(&h->done, WITHDRAWAL_MS)) {
        if (!atomic_exchange(&h->parted, true)) {
            *lock = NULL;
            return HF_CANCELLED;
        }
    }
    return helper_finish(h, err);
}

static int acquire_in_helper(hf_lock **lock, int64_t wait_ms, hf_error *err)
{
    pid_t   pid = getpid();
    helper *h = helper_start(*lock, wait_ms);

    if (h == NULL) {
        *err = (hf_error){.text = "cannot start the thread that waits for the lock"};
        return HF_EEXHAUSTED;
    }
    do {
        bool raised = PyErr_CheckSignals() != 0;
        if (getpid() != pid) { /* a handler has forked, and the child has no helper */
            free(h);
            *err = (hf_error){0};
            return HF_EFORKED;
        }
        if (raised)
            return helper_cancel(h, lock, err);
    } while (!wait_for_post(&h->done, SIGNAL_CHECK_MS));
    return helper_finish(h, err);
}

static int attempt_then_wait(hf_lock **lock, int64_t wait_ms, hf_error *err)
{
    int64_t begun_ms = now_ms(CLOCK_MONOTONIC);
    int     status;

    WITHOUT_GIL(status = hf_acquire(*lock, HF_NOWAIT, NULL, err));
    if (wait_ms == HF_NOWAIT || (status != HF_BUSY && status != HF_EUNREACHABLE && status != HF_ENOQUORUM))
        return status;
    if (wait_ms != HF_FOREVER)
        wait_ms -= now_ms(CLOCK_MONOTONIC) - begun_ms - 1; /* rounded so that the wait is never too short */
    if (wait_ms <= 0 || PyErr_CheckSignals() != 0)
        return status;
    return acquire_in_helper(lock, wait_ms, err);
}

int wait_for_lock(hf_lock **lock, int64_t wait_ms, int64_t *granted_ms, hf_error *err)
{
    bool direct = wait_ms == HF_NOWAIT || now_ms(CLOCK_MONOTONIC) - *granted_ms < RESPONSIVE_MS;
    int  status = direct ? attempt_then_wait(lock, wait_ms, err) : acquire_in_helper(lock, wait_ms, err);

    if (status == HF_OK)
        *granted_ms = now_ms(CLOCK_MONOTONIC);
    return status;
}

/* SPDX-License-Identifier: MIT */
/*
 * hf_acquire() does not return for a signal, and Python runs signal handlers only on its main thread. So the main
 * thread leaves the call to a helper thread. A handler that returns normally then does not cost the waiter its place in
 * the queue. A thread per call would slow a busy loop, so right after a grant the main thread makes one attempt itself.
 */
#include "wait.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <unistd.h>

#include "object.h"

#define SIGNAL_CHECK_MS 100 /* for a signal that does not end the sleep; see event_take() */
#define WITHDRAWAL_MS 100   /* how long an exception waits for the store to confirm the withdrawal */
#define RESPONSIVE_MS 10    /* how long after a grant the store is expected to reply promptly */

typedef struct helper {
    hf_lock    *lock;
    lock_set   *set;
    int64_t     wait_ms;
    hf_error    err;
    int         status;
    event       done;
    atomic_bool parted; /* set by the helper when it ends, and by the main thread when it gives up; the second frees */
} helper;

bool wait_for_event(event *e, int64_t wait_ms)
{
    bool was_set;

    WITHOUT_GIL(was_set = event_take(e, wait_ms));
    return was_set;
}

static void *helper_run(void *arg)
{
    helper *h = arg;

    name_this_thread("hf-wait");
    h->status = hf_acquire(h->lock, h->wait_ms, NULL, &h->err);
    if (atomic_exchange(&h->parted, true)) {
        lock_set_free_handle(h->set, h->lock, h->status == HF_OK);
        free(h);
    } else {
        event_set(&h->done);
    }
    return NULL;
}

static helper *helper_start(hf_lock *lock, lock_set *set, int64_t wait_ms)
{
    helper *h = malloc(sizeof *h);

    if (h == NULL)
        return NULL;
    *h = (helper){.lock = lock, .set = set, .wait_ms = wait_ms};
    event_init(&h->done);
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
    while (!wait_for_event(&h->done, WITHDRAWAL_MS)) {
        if (!atomic_exchange(&h->parted, true)) {
            *lock = NULL;
            return HF_CANCELLED;
        }
    }
    return helper_finish(h, err);
}

static int acquire_in_helper(hf_lock **lock, lock_set *set, int64_t wait_ms, hf_error *err)
{
    pid_t   pid = getpid();
    helper *h = helper_start(*lock, set, wait_ms);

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
    } while (!wait_for_event(&h->done, SIGNAL_CHECK_MS));
    return helper_finish(h, err);
}

static int attempt_then_wait(hf_lock **lock, lock_set *set, int64_t wait_ms, first_attempts *first, hf_error *err)
{
    int64_t begun_ms = steady_ms();
    int     status;
    bool    goes_on;

    first->is_undecided = wait_ms != HF_NOWAIT;
    WITHOUT_GIL(status = hf_acquire(*lock, HF_NOWAIT, NULL, err));
    goes_on = wait_ms != HF_NOWAIT && (status == HF_BUSY || status == HF_EUNREACHABLE || status == HF_ENOQUORUM);
    if (goes_on && wait_ms != HF_FOREVER) {
        wait_ms -= steady_ms() - begun_ms - 1; /* rounded so that the wait is never too short */
        goes_on = wait_ms > 0;
    }
    if (goes_on)
        atomic_fetch_add(status == HF_BUSY ? &first->busy : &first->failed, 1);
    first->is_undecided = false;
    if (!goes_on || PyErr_CheckSignals() != 0)
        return status;
    return acquire_in_helper(lock, set, wait_ms, err);
}

int wait_for_lock(hf_lock **lock, lock_set *set, int64_t wait_ms, first_attempts *first, hf_error *err)
{
    /* A failed attempt would leave a member taken for its min_hold, and the wait would begin behind that. */
    bool may_attempt = set == NULL || !set->has_min_hold;
    bool direct = wait_ms == HF_NOWAIT || (may_attempt && steady_ms() - first->granted_ms < RESPONSIVE_MS);
    int  status =
        direct ? attempt_then_wait(lock, set, wait_ms, first, err) : acquire_in_helper(lock, set, wait_ms, err);

    if (status == HF_OK)
        first->granted_ms = steady_ms();
    return status;
}

/* SPDX-License-Identifier: MIT */
/* See renew.h. */
#include "stores/kubernetes/record/renew.h"

#include <stdatomic.h>
#include <sys/param.h>

#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "stores/kubernetes/record/swap.h"

#define THREADS_MAX 8
#define RENEWALS_PER_THREAD 16 /* on a fast server, fewer do not pay for a thread and its connection */
#define THREAD_BUSY_MS 100     /* a thread takes no more renewals than fit into this time */
#define RESENDS 8              /* at least this many fit into the time that is left */
#define RESEND_MIN_MS 500

typedef struct batch {
    hf__record_store   *store;
    hf__record_deadline deadline;
    atomic_llong        until_us;
    atomic_size_t       taken;
    atomic_bool         answered;
} batch;

typedef struct share {
    batch     *batch;
    hf_request request; /* a copy, for this thread's errors */
    pthread_t  thread;
} share;

/* Contract 26: the core must get the first answer in time. The renewals that were sent with it get a moment more. */
static void note_answer(batch *b)
{
    int64_t now_us = hf__now_us(), until_us = atomic_load(&b->until_us);
    int64_t moment_us = MIN((until_us - now_us) / RESENDS, b->deadline.resend_ms * HF_US_PER_MS / 2);

    if (!atomic_exchange(&b->answered, true))
        atomic_store(&b->until_us, MIN(until_us, MAX(b->deadline.at_us, now_us + moment_us)));
}

static void renew_one(share *s, hf_renewal *renewal)
{
    batch  *b = s->batch;
    int64_t begun_us = hf__now_us();

    s->request.status = hf__record_swap_renewal(b->store, &s->request, renewal, b->deadline);
    if (s->request.status != HF_OK) {
        renewal->answer = HF_RENEWAL_UNKNOWN;
        return;
    }
    atomic_store(&b->store->renewal_us, hf__now_us() - begun_us);
    note_answer(b);
}

/* The most urgent renewals are the last of a batch. */
static void *renew_share(void *arg)
{
    share      *s = arg;
    hf_request *request = &s->request;

    for (size_t i; (i = atomic_fetch_add(&s->batch->taken, 1)) < request->renew.count;) {
        renew_one(s, &request->renew.renewals[request->renew.count - 1 - i]);
        if (hf__now_us() >= request->deadline_us)
            break;
    }
    return NULL;
}

static hf__record_deadline deadline_of(const hf_request *request, int64_t timeout_ms, const atomic_llong *until_us)
{
    int64_t resend_ms = hf__ms_until(atomic_load(until_us), hf__now_us()) / RESENDS;

    return (hf__record_deadline){request->deadline_us, until_us, MIN(MAX(resend_ms, RESEND_MIN_MS), timeout_ms)};
}

/* A renewal that waits for another has less time left for its own lost races. So far from the server, none waits. */
static size_t renewals_per_thread(hf__record_store *store)
{
    int64_t last_us = atomic_load(&store->renewal_us);
    int64_t each_us = last_us != 0 ? last_us : store->opened.received_us - store->opened.sent_us;
    int64_t room = THREAD_BUSY_MS / (each_us / HF_US_PER_MS + 1);

    return (size_t)MIN(MAX(room, 1), RENEWALS_PER_THREAD);
}

int hf__record_renew(hf__record_store *store, hf_request *request)
{
    batch  all = {.store = store, .until_us = MAX(request->deadline_us, request->renew.useful_until_us)};
    share  shares[THREADS_MAX];
    size_t threads = 1, per_thread = renewals_per_thread(store);

    all.deadline = deadline_of(request, store->base.env->server_timeout_ms, &all.until_us);
    request->status = HF_OK;
    shares[0] = (share){&all, *request};
    for (; threads < THREADS_MAX && threads * per_thread < request->renew.count; threads++) {
        shares[threads] = (share){&all, *request};
        if (hf__thread_start(&shares[threads].thread, renew_share, &shares[threads], "hf-renew") != 0)
            break;
    }
    renew_share(&shares[0]);
    for (size_t i = 1; i < threads; i++)
        pthread_join(shares[i].thread, NULL);
    if (atomic_load(&all.answered))
        return HF_OK;
    for (size_t i = 0; i < threads; i++)
        if (shares[i].request.status != HF_OK) {
            request->err = shares[i].request.err;
            return shares[i].request.status;
        }
    return HF_OK;
}

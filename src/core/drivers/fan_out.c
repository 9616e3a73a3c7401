/* SPDX-License-Identifier: MIT */
/* See fan_out.h. */
#include "core/drivers/fan_out.h"

#include "base/error.h"
#include "base/time/clock.h"
#include "core/client/client.h"
#include "core/client/lock.h"
#include "core/drivers/acquire_blocking.h"
#include "core/drivers/worker.h"
#include "core/machines/release.h"

static void begin(hf__fan_out *fan, size_t count)
{
    pthread_mutex_init(&fan->mutex, NULL);
    pthread_cond_init(&fan->ended, NULL);
    fan->pending = count;
}

/* Each member's call has a deadline, so this wait needs none. */
static bool end(hf__fan_out *fan)
{
    pthread_mutex_lock(&fan->mutex);
    while (fan->pending > 0)
        pthread_cond_wait(&fan->ended, &fan->mutex);
    pthread_mutex_unlock(&fan->mutex);
    pthread_cond_destroy(&fan->ended);
    pthread_mutex_destroy(&fan->mutex);
    return true;
}

/* Returns whether it was the last one. */
static bool take_outcome(hf__fan_out *fan, hf_lock *member, int status, const hf_error *err)
{
    pthread_mutex_lock(&fan->mutex);
    fan->each(fan->arg, member, status, err);
    bool is_last = --fan->pending == 0;
    if (is_last)
        pthread_cond_signal(&fan->ended);
    pthread_mutex_unlock(&fan->mutex);
    return is_last;
}

static void on_outcome(hf_lock *member, int status, const hf_grant *grant, const hf_error *err, void *arg)
{
    hf__fan_out *fan = arg;
    bool         blocks = fan->then == NULL;

    (void)grant;
    if (!take_outcome(fan, member, status, err) || blocks)
        return;
    end(fan);
    fan->then(fan->arg);
}

/* A thread that blocks anyway makes the call itself, unless that would delay the other members. */
static bool needs_worker(bool blocks, size_t count, const hf_lock *member)
{
    return !blocks || (count > 1 && hf__client_overlaps_requests(member->client));
}

bool hf__fan_out_acquire(hf__fan_out *fan, hf_lock *const members[], size_t count, int64_t wait_ms, hf__bounds bounds)
{
    bool        blocks = fan->then == NULL, has_ended = false;
    hf__bundle  bundle;
    hf__bundle *shared = bounds.together ? &bundle : NULL;
    hf_error    err;

    bundle.count = 0;
    begin(fan, count);
    for (size_t i = 0; i < count; i++) {
        hf_lock *member = members[i];
        int      status = HF_OK;
        bounds.closing = blocks || member->client == fan->reporter ? NULL : &fan->reporter->worker.closing;
        if (needs_worker(blocks, count, member) &&
            (status = hf__worker_part_acquire(member, wait_ms, !blocks, &bounds, shared, on_outcome, fan)) == HF_OK)
            continue;
        status = blocks ? hf__acquire_blocking(member, wait_ms, &bounds, NULL, &err)
                        : hf__fail(&err, status, "%s", hf__worker_start_failure(status));
        has_ended = take_outcome(fan, member, status, &err);
    }
    hf__worker_send_bundle(&bundle);
    return (blocks || has_ended) && end(fan);
}

/* Returns how many of the last members can share a message. */
static size_t last_run(hf_lock *const members[], size_t count)
{
    size_t size = 1;

    if (count == 1 || !hf__client_takes_set(members[count - 1]->client))
        return 1;
    while (size < count && size < HF_SET_MAX && hf__members_together(&members[count - size - 1], 2) == 2)
        size++;
    return size;
}

/* A member must not stay held, so a release that cannot be started blocks instead. A late one sends nothing. Returns
 * whether the fan-out has ended. */
static bool release_member(hf__fan_out *fan, hf_lock *member, size_t count, int64_t bound_us, hf__bundle *bundle)
{
    bool     blocks = fan->then == NULL;
    hf_error err;

    if (needs_worker(blocks, count, member) && !(blocks && hf__now_us() >= bound_us) &&
        hf__worker_part_release(member, blocks ? bound_us : HF_NEVER_US, bundle, on_outcome, fan) == HF_OK)
        return false;
    return take_outcome(fan, member, hf__release_until(member, bound_us, &err), &err);
}

bool hf__fan_out_release(hf__fan_out *fan, hf_lock *const members[], size_t count, int64_t bound_us)
{
    bool       blocks = fan->then == NULL, has_ended = false;
    hf__bundle bundle;

    begin(fan, count);
    for (size_t left = count; left > 0;) {
        size_t size = last_run(members, left);

        bundle.count = 0;
        for (size_t i = 0; i < size; i++)
            has_ended = release_member(fan, members[--left], count, bound_us, size > 1 ? &bundle : NULL);
        hf__worker_send_bundle(&bundle);
    }
    return (blocks || has_ended) && end(fan);
}

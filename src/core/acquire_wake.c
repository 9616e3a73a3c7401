/* SPDX-License-Identifier: MIT */
/* What makes an acquire look again: a cancel, news, its time, an opened gate. All under the client's mutex. */
#include "base/clock.h"
#include "base/id.h"
#include "core/acquire.h"
#include "core/client.h"
#include "core/held_grant.h"
#include "core/local_queue.h"
#include "core/lock.h"

#define BACKOFF_MIN_MS 50
#define BACKOFF_MAX_MS 1000
#define RENEWALS_PER_LEASE 3 /* of a place in the store's queue */
#define JITTER_DIVISOR 8     /* the jitter is at most this fraction of the renewal interval */

int64_t hf__acquire_backoff_ms(unsigned failures)
{
    int64_t max_ms = BACKOFF_MIN_MS << (failures < 5 ? failures : 5);

    return 1 + hf__random_below(max_ms < BACKOFF_MAX_MS ? max_ms : BACKOFF_MAX_MS);
}

/* Returns when a refused claim renews its place in the store's queue. The first renewal comes early by a jitter
 * taken from the claim's id, so that waiters that arrived together do not all renew together. */
int64_t hf__acquire_renewal_us(hf__acquire *a)
{
    int64_t third_ms = a->held->claim.lease_ms / RENEWALS_PER_LEASE;
    int64_t jitter_ms = a->refused ? 0 : third_ms / JITTER_DIVISOR * a->held->claim.id.bytes[0] / 256;

    a->refused = true;
    return hf__after_ms(a->sent_us, third_ms - jitter_ms);
}

bool hf__acquire_is_cancelled(const hf__acquire *a)
{
    return a->cancelled || (a->bounds.cancels != NULL && atomic_load(a->bounds.cancels) != a->bounds.cancels_seen);
}

/* Returns true if the grant that occupies the handle is lost. */
static bool handle_grant_is_lost(const hf_lock *lock)
{
    const hf__held_grant *held = hf__held_grant_find(lock->client, lock->number, lock->name, lock->name_len);

    return held != NULL && held->state == HF__GRANT_LOST;
}

bool hf__acquire_is_due(const hf__acquire *a, int64_t now_us)
{
    if (a->hand_over != HF__HAND_OVER_NONE)
        return a->hand_over == HF__HAND_OVER_REPLIED;
    if (hf__acquire_is_cancelled(a) || a->lock->client->closed || now_us >= a->wake_us)
        return true;
    if (a->phase == HF__PHASE_LOCAL_QUEUE)
        return !hf__local_queue_must_wait(a, now_us);
    if (a->phase == HF__PHASE_HANDLE_QUEUE)
        return !a->lock->occupied || handle_grant_is_lost(a->lock);
    return a->waiter.count != a->seen;
}

/* A cancelled acquire has one server timeout left to undo its claim. */
void hf__acquire_cancel(hf__acquire *a)
{
    int64_t budget_us = hf__after_ms(hf__now_us(), a->lock->client->server_timeout_ms);

    a->cancelled = true;
    if (budget_us < a->budget_us)
        a->budget_us = budget_us;
    a->wake(a);
}

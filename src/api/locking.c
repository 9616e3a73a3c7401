/* SPDX-License-Identifier: MIT */
/* The blocking functions on a handle. Each validates its arguments, then acts on one lock or on an hf_all. */
#include <inttypes.h>
#include <utlist.h>

#include "api/handle.h"
#include "base/error.h"
#include "base/time/clock.h"
#include "core/client/client.h"
#include "core/client/lock.h"
#include "core/drivers/acquire_blocking.h"
#include "core/drivers/all.h"
#include "core/grants/accessors.h"
#include "core/grants/held_grant.h"
#include "core/grants/own_renewal.h"
#include "core/grants/unconfirmed.h"
#include "core/machines/acquire.h"
#include "core/machines/release.h"
#include "core/machines/wait_status.h"

static int check_wait(const hf_lock *lock, int64_t wait_ms, hf_error *err)
{
    int status = hf__lock_check(lock, err);

    if (status == HF_OK && wait_ms < 0)
        return hf__fail(err, HF_EINVALID, "a wait of %" PRId64 " ms is invalid: it must not be negative", wait_ms);
    return status;
}

int hf_acquire_stoppable(hf_lock *lock, int64_t wait_ms, const hf_stop *stop, hf_grant *grant, hf_error *err)
{
    int status = check_wait(lock, wait_ms, err);

    if (status != HF_OK)
        return status;
    if (lock->all != NULL)
        return hf__all_acquire(lock, wait_ms, stop, grant, err);
    return hf__acquire_blocking(lock, wait_ms, &(hf__bounds){.until_us = HF_NEVER_US, .stop = stop}, grant, err);
}

int hf_acquire(hf_lock *lock, int64_t wait_ms, hf_grant *grant, hf_error *err)
{
    return hf_acquire_stoppable(lock, wait_ms, NULL, grant, err);
}

int hf_release(hf_lock *lock, hf_error *err)
{
    int status = hf__lock_check(lock, err);

    if (status != HF_OK)
        return status;
    if (lock->all != NULL)
        return hf__all_release(lock, err);
    return hf__release_until(lock, HF_NEVER_US, err);
}

int hf_await_release(hf_lock *lock, int64_t wait_ms, hf_error *err)
{
    int status = check_wait(lock, wait_ms, err);

    if (status != HF_OK)
        return status;
    int64_t until_us = hf__after_ms(hf__now_us(), wait_ms);
    return lock->all != NULL ? hf__all_await_release(lock, until_us, err) : hf__unconfirmed_await(lock, until_us, err);
}

int hf_downgrade(hf_lock *lock, hf_error *err)
{
    int status = hf__lock_check(lock, err);

    if (status != HF_OK)
        return status;
    if (lock->all != NULL)
        return hf__fail(err, HF_EINVALID, "an hf_all cannot be downgraded; downgrade its writers");
    return hf__downgrade(lock, err);
}

static int64_t left_ms(hf_lock *lock, hf__left_fn *left)
{
    if (hf__lock_check(lock, NULL) != HF_OK)
        return 0;
    return lock->all != NULL ? hf__all_left(lock, left) : hf__caller_left_ms(lock, left);
}

int64_t hf_left(hf_lock *lock)
{
    return left_ms(lock, hf__held_grant_left_ms);
}

int64_t hf_left_at_most(hf_lock *lock)
{
    return left_ms(lock, hf__held_grant_left_at_most_ms);
}

int64_t hf_fence(hf_lock *lock)
{
    hf__held_grant *held;
    int64_t         fence = 0;

    if (hf__lock_check(lock, NULL) != HF_OK || lock->all != NULL)
        return 0;
    hf__client_lock(lock->client);
    held = hf__caller_grant(lock);
    if (held != NULL)
        fence = hf__fence_in_epoch(held->claim.fence, held->issue.epoch);
    hf__client_unlock(lock->client);
    return fence;
}

int hf_stamp(hf_lock *lock, char stamp[HF_STAMP_SIZE], hf_error *err)
{
    hf__held_grant *held;
    int             status;

    if (stamp == NULL)
        return hf__fail(err, HF_EINVALID, "the `stamp` argument is NULL");
    stamp[0] = '\0';
    if ((status = hf__lock_check(lock, err)) != HF_OK)
        return status;
    if (lock->all != NULL)
        return hf__fail(err, HF_EUNSUPPORTED,
                        "an hf_all has no stamp; guard each member, in the order of their stamps");
    hf__client_lock(lock->client);
    held = hf__caller_grant(lock);
    status = held != NULL ? hf__stamp_format(stamp, &held->claim, held->issue, err)
                          : hf__fail(err, HF_NOT_OWNER, "the calling owner holds nothing through this handle");
    hf__client_unlock(lock->client);
    return status;
}

int hf_renew(hf_lock *lock, int64_t lease_ms, hf_error *err)
{
    int status = hf__lock_check(lock, err);

    if (status != HF_OK)
        return status;
    if (lease_ms != 0 && (lease_ms < HF_LEASE_MIN_MS || lease_ms > HF_LEASE_MAX_MS))
        return hf__fail(err, HF_EINVALID, "a lease of %" PRId64 " ms is out of range", lease_ms);
    if (lock->all != NULL)
        return hf__all_renew(lock, lease_ms, err);
    return hf__renew_until(&lock, 1, lease_ms, HF_NEVER_US, err);
}

int hf_cancel(hf_lock *lock)
{
    hf__acquire *acquire;
    int          status = hf__lock_check(lock, NULL);

    if (status != HF_OK)
        return status;
    if (lock->all != NULL)
        return hf__all_cancel(lock);
    hf__client_lock(lock->client);
    status = lock->client->closed ? HF_ECLOSED : HF_OK;
    lock->cancel_next = lock->acquires == NULL;
    DL_FOREACH (lock->acquires, acquire)
        hf__acquire_cancel(acquire);
    hf__client_unlock(lock->client);
    return status;
}

int hf_wait_status(hf_lock *lock, hf_error *err)
{
    int status = hf__lock_check(lock, err);

    if (status != HF_OK)
        return status;
    return lock->all != NULL ? hf__all_wait_status(lock, err) : hf__acquire_wait_status(lock, err);
}

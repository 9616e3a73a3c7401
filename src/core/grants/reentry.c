/* SPDX-License-Identifier: MIT */
/* The rules of re-entry. The core counts the levels; a store never sees them. */
#include "core/grants/reentry.h"

#include "base/error.h"
#include "base/name.h"
#include "core/client/client.h"
#include "core/client/lock.h"
#include "core/grants/held_grant.h"

/* Returns HF_OK if the owner may re-enter. Otherwise sets *reason. */
static int check_reentry(hf__held_grant *held, const hf_lock *lock, int64_t now_us, const char **reason)
{
    if (hf__held_grant_is_lost(held, now_us)) {
        *reason = "this thread's grant has ended; release it first";
        return HF_LOST;
    }
    if (held->claim.kind != lock->kind) {
        *reason = "this thread holds the name as another kind of lock";
        return HF_ECONFLICT;
    }
    if (lock->mode == HF_MODE_EXCLUSIVE && held->claim.mode == HF_MODE_SHARED) {
        *reason = "this thread holds the read lock; release it before asking for the write lock";
        return HF_WOULD_DEADLOCK;
    }
    if (lock->mode == HF_MODE_EXCLUSIVE && hf__held_grant_levels(held, HF_MODE_EXCLUSIVE) == 0) {
        *reason = "this thread has downgraded to the read lock; release it before asking for the write lock";
        return HF_WOULD_DEADLOCK;
    }
    return HF_OK;
}

int hf__reenter(hf__held_grant *held, hf_lock *lock, int64_t now_us, hf_grant *grant, hf_error *err)
{
    char        name[HF_SHOWN_NAME];
    const char *reason = "out of memory for another level";
    int         status = check_reentry(held, lock, now_us, &reason);

    if (status == HF_OK && !hf__held_grant_enter(held, lock, lock->mode))
        status = HF_EEXHAUSTED;
    if (status != HF_OK)
        return hf__fail(err, status, "\"%s\": %s", hf__name_show(lock->name, lock->name_len, name, sizeof name),
                        reason);
    held->client->stats.reentered++;
    hf__held_grant_describe(held, now_us, grant);
    return HF_OK;
}

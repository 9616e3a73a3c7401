/* SPDX-License-Identifier: MIT */
/* See forced_claim.h. */
#include "core/grants/forced_claim.h"

#include <string.h>

#include "base/time/clock.h"
#include "core/client/client.h"
#include "core/client/lock.h"
#include "core/client/schedule.h"
#include "core/grants/held_grant.h"
#include "core/grants/pending_release.h"

bool hf__forced_claim_adopt(hf_lock *lock, hf__held_grant *held)
{
    hf__held_grant *forced = lock->forced;

    if (forced == NULL || strcmp(forced->claim.name, held->claim.name) != 0) {
        hf__forced_claim_release(lock);
        return false;
    }
    held->claim.id = forced->claim.id;
    held->claim.mark = forced->claim.mark;
    held->not_after_us = forced->not_after_us;
    held->leased_until_us = forced->leased_until_us;
    hf__held_grant_unref(forced);
    lock->forced = NULL;
    return true;
}

void hf__forced_claim_release(hf_lock *lock)
{
    if (lock->forced == NULL)
        return;
    if (lock->client->closed || !hf__schedule_reserve_retry(lock->client))
        hf__held_grant_unref(lock->forced);
    else
        hf__pending_release_add_unsent(lock->forced, 0, hf__now_us());
    lock->forced = NULL;
}

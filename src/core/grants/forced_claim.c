/* SPDX-License-Identifier: MIT */
/* See forced_claim.h. */
#include "core/grants/forced_claim.h"

#include <string.h>
#include <utlist.h>

#include "base/time/clock.h"
#include "core/client/client.h"
#include "core/client/lock.h"
#include "core/client/schedule.h"
#include "core/grants/held_grant.h"
#include "core/grants/pending_release.h"

void hf__forced_claim_keep(hf_lock *lock, hf__held_grant *held)
{
    hf__forced_claim_release(lock);
    lock->forced = hf__held_grant_ref(held);
    DL_APPEND2(lock->client->forced, lock, prev_forced, next_forced);
}

static hf__held_grant *take(hf_lock *lock)
{
    hf__held_grant *forced = lock->forced;

    DL_DELETE2(lock->client->forced, lock, prev_forced, next_forced);
    lock->forced = NULL;
    return forced;
}

bool hf__forced_claim_adopt(hf_lock *lock, hf__held_grant *held)
{
    hf__held_grant *forced = lock->forced;

    if (forced == NULL || strcmp(forced->claim.name, held->claim.name) != 0) {
        hf__forced_claim_release(lock);
        return false;
    }
    held->claim.id = forced->claim.id;
    held->claim.cookie = forced->claim.cookie;
    held->not_after_us = forced->not_after_us;
    held->leased_until_us = forced->leased_until_us;
    hf__held_grant_unref(take(lock));
    return true;
}

void hf__forced_claim_release(hf_lock *lock)
{
    if (lock->forced == NULL)
        return;
    lock->client->has_given_up_force = true;
    if (hf__schedule_reserve_retry(lock->client))
        hf__pending_release_add_unsent(take(lock), 0, hf__now_us());
    else
        hf__held_grant_unref(take(lock));
}

void hf__forced_claims_release(hf_client *client)
{
    while (client->forced != NULL)
        hf__forced_claim_release(client->forced);
}

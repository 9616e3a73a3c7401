/* SPDX-License-Identifier: MIT */
/* Waking a handle's acquires, and signalling losses on its descriptor. */
#include "core/client/lock.h"

#include <string.h>

#include <utlist.h>

#include "base/assert.h"
#include "core/client/acquire_state.h"
#include "core/client/client.h"

void hf__lock_wake_acquires(hf_lock *lock)
{
    hf__acquire *a;

    DL_FOREACH (lock->acquires, a)
        a->wake(a);
}

void hf__lock_lost_add(hf_lock *lock)
{
    if (lock->lost_count++ == 0 && !lock->lost_orphaned)
        hf__wakeup_set(&lock->has_lost);
    hf__lock_wake_acquires(lock); /* acquires in the handle queue end with HF_LOST */
}

void hf__lock_lost_remove(hf_lock *lock)
{
    HF_ASSERT(lock->lost_count > 0, "a loss is counted before it is released");
    if (--lock->lost_count == 0 && !lock->lost_orphaned)
        hf__wakeup_clear(&lock->has_lost);
}

void hf__lock_lost_orphan(hf_lock *lock)
{
    lock->lost_count--;
    lock->lost_orphaned = true;
}

void hf__lock_lost_clear(hf_lock *lock)
{
    if (!lock->lost_orphaned || lock->lost_count > 0)
        return;
    lock->lost_orphaned = false;
    hf__wakeup_clear(&lock->has_lost);
}

int64_t hf__lock_lease_ms(const hf_lock *lock)
{
    int64_t lease_ms = lock->lease_ms > 0 ? lock->lease_ms : lock->client->watchdog_ms;

    return lock->max_hold_ms > 0 && lock->max_hold_ms < lease_ms ? lock->max_hold_ms : lease_ms;
}

size_t hf__members_together(hf_lock *const members[], size_t count)
{
    size_t size = 1;

    while (size < count && size < HF_SET_MAX && members[size]->client == members[0]->client &&
           strcmp(members[size - 1]->name, members[size]->name) != 0)
        size++;
    return size;
}

bool hf__client_takes_set(hf_client *client)
{
    if (!hf__client_can(client, HF_CAP_SETS) || !hf__client_overlaps_requests(client))
        return false;
    hf__client_lock(client);
    bool has_room = hf__window_has_room(&client->window);
    hf__client_unlock(client);
    return has_room;
}

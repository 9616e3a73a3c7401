/* SPDX-License-Identifier: MIT */
/* Finding and reading the calling owner's grant. */
#include "core/grants/accessors.h"

#include "base/threads/thread.h"
#include "base/time/clock.h"
#include "core/client/client.h"
#include "core/client/lock.h"
#include "core/grants/held_grant.h"

/* In order of preference: the thread's grant through this handle, the handle's own grant, and the thread's grant
 * through another handle of the name. */
hf__held_grant *hf__caller_grant(hf_lock *lock)
{
    hf__thread     *thread = lock->by_handle ? NULL : hf__thread_self();
    hf__held_grant *of_thread = NULL;
    hf__held_grant *held;

    if (thread != NULL)
        of_thread = hf__held_grant_find(lock->client, hf__thread_number(thread), lock->name, lock->name_len);
    if (of_thread != NULL && of_thread->claim.kind != lock->kind)
        of_thread = NULL;
    if (of_thread != NULL && hf__held_grant_has_level(of_thread, lock))
        return of_thread;
    held = hf__held_grant_find(lock->client, lock->number, lock->name, lock->name_len);
    return held != NULL ? held : of_thread;
}

int64_t hf__caller_left_ms(hf_lock *lock, hf__left_fn *left)
{
    hf__held_grant *held;
    int64_t         now_us = hf__now_us();
    int64_t         left_ms = 0;

    hf__client_lock(lock->client);
    held = hf__caller_grant(lock);
    if (held != NULL && !hf__held_grant_is_lost(held, now_us))
        left_ms = left(held, now_us);
    hf__client_unlock(lock->client);
    return left_ms;
}

void hf__caller_waive_min_hold(hf_lock *lock)
{
    hf__held_grant *held;

    hf__client_lock(lock->client);
    held = hf__caller_grant(lock);
    if (held != NULL && hf__held_grant_all_levels(held) == 1)
        held->min_hold_ms = 0;
    hf__client_unlock(lock->client);
}

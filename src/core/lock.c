/* SPDX-License-Identifier: MIT */
/* Waking a handle's acquires, and signalling losses on its descriptor. */
#include "core/lock.h"

#include <errno.h>
#include <unistd.h>
#include <utlist.h>

#include "core/acquire.h"

void hf__lock_wake_acquires(hf_lock *lock)
{
    hf__acquire *a;

    DL_FOREACH (lock->acquires, a)
        a->wake(a);
}

static void set_readable(const hf_lock *lock, bool readable)
{
    uint64_t value = 1;
    ssize_t  done;

    if (lock->lost_fd < 0)
        return;
    do
        done = readable ? write(lock->lost_fd, &value, sizeof value) : read(lock->lost_fd, &value, sizeof value);
    while (done < 0 && errno == EINTR);
}

void hf__lock_lost_add(hf_lock *lock)
{
    if (lock->lost_count++ == 0 && !lock->lost_orphaned)
        set_readable(lock, true);
    hf__lock_wake_acquires(lock); /* acquires in the handle queue end with HF_LOST */
}

void hf__lock_lost_remove(hf_lock *lock)
{
    if (--lock->lost_count == 0 && !lock->lost_orphaned)
        set_readable(lock, false);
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
    set_readable(lock, false);
}

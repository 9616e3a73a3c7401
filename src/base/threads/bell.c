/* SPDX-License-Identifier: MIT */
/* The bells are in a list without a lock, which only grows. */
#include "base/threads/bell.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "base/os/wakeup.h"
#include "base/threads/fork.h"

struct hf__bell {
    hf__bell       *next;
    hf__fork_guard *guard; /* a forked child would share the descriptor with its parent */
    hf__wakeup      wakeup;
    atomic_bool     taken, rung;
};

static hf__bell *_Atomic bells;

static hf__bell *bell_new(void)
{
    hf__bell *bell = calloc(1, sizeof *bell);

    if (bell == NULL)
        return NULL;
    bell->guard = hf__fork_guard_new();
    if (bell->guard == NULL || !hf__wakeup_open(&bell->wakeup)) {
        hf__fork_guard_free(bell->guard);
        free(bell);
        return NULL;
    }
    atomic_init(&bell->taken, true);
    bell->next = atomic_load(&bells);
    while (!atomic_compare_exchange_weak(&bells, &bell->next, bell))
        continue;
    return bell;
}

hf__bell *hf__bell_take(void)
{
    for (hf__bell *bell = atomic_load(&bells); bell != NULL; bell = bell->next)
        if (!hf__forked(bell->guard) && !atomic_exchange(&bell->taken, true))
            return bell;
    return bell_new();
}

void hf__bell_give_back(hf__bell *bell)
{
    if (bell != NULL)
        atomic_store(&bell->taken, false);
}

void hf__bells_ring(void)
{
    int saved_errno = errno;

    for (hf__bell *bell = atomic_load(&bells); bell != NULL; bell = bell->next) {
        if (hf__forked(bell->guard) || !atomic_load(&bell->taken))
            continue;
        atomic_store(&bell->rung, true);
        hf__wakeup_set(&bell->wakeup);
    }
    errno = saved_errno;
}

int hf__bell_arm(hf__bell *bell)
{
    hf__wakeup_clear(&bell->wakeup);
    return bell->wakeup.fd;
}

bool hf__bell_take_ring(hf__bell *bell)
{
    return atomic_exchange(&bell->rung, false);
}

/* SPDX-License-Identifier: MIT */
#include "lock_set.h"

#include <stdlib.h>

lock_set *lock_set_new(size_t count)
{
    lock_set *set = calloc(1, sizeof *set + count * sizeof(hf_lock *));

    if (set != NULL) {
        set->users = count + 1;
        set->count = count;
    }
    return set;
}

/* The garbage collector may find thousands of expired grants at once, and must not wait for the store each time. */
void lock_set_free_handle(lock_set *set, hf_lock *lock, bool is_held)
{
    if (set == NULL) {
        if (is_held && hf_left(lock) == 0)
            hf_free_start(lock);
        else
            hf_free(lock);
        return;
    }
    if (is_held)
        hf_release(lock, NULL);
    if (atomic_fetch_sub(&set->users, 1) > 1)
        return;
    hf_free(set->all);
    for (size_t i = 0; i < set->count; i++)
        hf_free(set->members[i]);
    free(set);
}

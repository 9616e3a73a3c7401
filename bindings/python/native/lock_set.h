/* SPDX-License-Identifier: MIT */
/*
 * An hf_all together with the handles of its members. Python only acquires it, and may release each member by itself.
 * But hf_free() of an hf_all would release the members, and must come before theirs. So the last user frees them all.
 */
#ifndef HOLDFAST_PYTHON_LOCK_SET_H
#define HOLDFAST_PYTHON_LOCK_SET_H

#include <holdfast.h>
#include <stdatomic.h>

typedef struct lock_set {
    atomic_size_t users; /* one for each member, and one for `all` */
    hf_lock      *all;
    bool          has_min_hold; /* of any member */
    size_t        count;
    hf_lock      *members[];
} lock_set;

/* The caller fills in the handles. Returns NULL if memory has run out. */
lock_set *lock_set_new(size_t count);

/* hf_free() for a handle that may belong to a set. `set` may be NULL. Needs no GIL. */
void lock_set_free_handle(lock_set *set, hf_lock *lock, bool is_held);

#endif

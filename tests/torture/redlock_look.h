/* SPDX-License-Identifier: MIT */
/* Reads the locks directly from the Redlock servers. In Redisson's layout a lock is a hash with one field per owner. */
#ifndef HF_TORTURE_REDLOCK_LOOK_H
#define HF_TORTURE_REDLOCK_LOOK_H

#include "lib/redis_set.h"

/*
 * Returns a mask (1 << name; see names.h) of the names that server i can lose without admitting another owner. For
 * these, a majority of the other servers has each of its grants, with the same owner and mode. Servers in the mask
 * `silent` are not queried and count as empty. Writes to server i must be paused (CLIENT PAUSE).
 */
uint64_t redlock_harmless(redis_set *set, int i, unsigned silent);

#endif

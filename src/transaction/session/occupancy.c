/* SPDX-License-Identifier: MIT */
/* A hash table without a mutex, which a fork could leave locked. */
#include "transaction/session/occupancy.h"

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#define BUCKETS 251 /* a prime, because addresses are aligned */
#define SLOTS 16

static hf__occupancy table[BUCKETS][SLOTS];
static hf__occupancy unlisted; /* for a call whose bucket is full, which must not fail for that */

static hf__occupancy *take_slot(hf__occupancy bucket[SLOTS], const void *connection)
{
    for (size_t i = 0; i < SLOTS; i++) {
        const void *none = NULL;

        if (atomic_compare_exchange_strong(&bucket[i], &none, connection))
            return &bucket[i];
    }
    return &unlisted;
}

hf__occupancy *hf__occupancy_begin(const void *connection)
{
    hf__occupancy *bucket = table[(uintptr_t)connection % BUCKETS], *own = take_slot(bucket, connection);

    for (size_t i = 0; i < SLOTS; i++) {
        if (&bucket[i] != own && atomic_load(&bucket[i]) == connection) {
            hf__occupancy_end(own);
            return NULL;
        }
    }
    return own;
}

void hf__occupancy_end(hf__occupancy *occupancy)
{
    atomic_store(occupancy, NULL);
}

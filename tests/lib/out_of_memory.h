/* SPDX-License-Identifier: MIT */
/*
 * Runs a sequence of calls in which the n-th allocation of the process fails, for n = 1, 2, ... until the sequence
 * has no n-th allocation. No call may crash, hang, or return an undocumented status. No lock may stay held, and no
 * memory may leak.
 *
 * failing_malloc.c replaces the allocator of the whole process, for the store's client library too.
 */
#ifndef HF_TESTS_LIB_OUT_OF_MEMORY_H
#define HF_TESTS_LIB_OUT_OF_MEMORY_H

#include <stdbool.h>

struct oom_options {
    long row;            /* consecutive allocations that fail */
    long stride;         /* the step of n; 1 tries every allocation */
    bool ours;           /* only allocations by libholdfast.so fail, for client libraries that would crash */
    bool majority;       /* Redlock: no fair mutexes or semaphores; claims may remain on a minority */
    void (*clear)(void); /* brings the store back to how it was when the sweep began; may be NULL */
};

/* Call inside a cmocka test. `url` is as for store_begin(). Prints the last n. */
void oom_sweep(const char *url, const struct oom_options *how);

#endif

/* SPDX-License-Identifier: MIT */
/* The resource that the locks protect in these tests: a directory in which each holder keeps a marker file. */
#ifndef HF_INTEROP_GUARD_H
#define HF_INTEROP_GUARD_H

#include <stdint.h>

/* Runs the critical section for hold_ms. Returns the number of violations: one for a conflicting holder, and one for
 * a fence that is not above the last. Aborts on an I/O error. */
int guard_critical_section(const char *folder, const char *kind, int hold_ms, int64_t fence);

/* These parse "semaphore:LIMIT[:WEIGHT]". */
int64_t guard_limit(const char *kind);
int64_t guard_weight(const char *kind);

#endif

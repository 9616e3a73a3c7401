/* SPDX-License-Identifier: MIT */
/*
 * Makes the n-th allocation of the process fail, and tracks the live blocks. The loader's allocations for threads do
 * not count, since the C library keeps them for the next thread.
 */
#ifndef HF_TESTS_LIB_FAILING_MALLOC_H
#define HF_TESTS_LIB_FAILING_MALLOC_H

#include <stdbool.h>

/* Makes `row` consecutive allocations fail, beginning with the n-th from now. With `ours`, only allocations by
 * libholdfast.so count and fail. */
void blocks_fail(long n, long row, bool ours);

/* Stops the failures. True if an allocation has failed. */
bool blocks_stop_failing(void);

/* How many blocks there are now. */
long blocks_count(void);

/* blocks_show() prints the callers of the first few live blocks that were allocated since blocks_mark(). */
void blocks_mark(void);
void blocks_show(void);

#endif

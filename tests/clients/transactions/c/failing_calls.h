/* SPDX-License-Identifier: MIT */
/*
 * Makes an allocation of the library or of an adapter fail. The linker redirects their calls, so unlike
 * lib/failing_malloc.h, this also works under a sanitizer.
 */
#ifndef HF_TESTS_TRANSACTIONS_FAILING_CALLS_H
#define HF_TESTS_TRANSACTIONS_FAILING_CALLS_H

#include <stdbool.h>

/* The calling thread's n-th allocation from now fails. */
void calls_fail(long n);

/* Returns whether that allocation has come. */
bool calls_stop_failing(void);

#endif

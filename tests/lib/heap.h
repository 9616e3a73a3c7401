/* SPDX-License-Identifier: MIT */
/* The bytes of the heap that are in use. musl does not report them: the result is 0 there, so only glibc builds
 * detect growth. */
#ifndef HF_TESTS_LIB_HEAP_H
#define HF_TESTS_LIB_HEAP_H

#include <malloc.h>

static inline size_t heap_bytes(void)
{
#ifdef __GLIBC__
    return mallinfo2().uordblks;
#else
    return 0;
#endif
}

#endif

/* SPDX-License-Identifier: MIT */
/* The length of an array, and growing one on the heap. The command uses this too. */
#ifndef HF_BASE_ARRAY_H
#define HF_BASE_ARRAY_H

#include <stdckdint.h>
#include <stdlib.h>

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

/* Makes space for `count` elements, and at least doubles the capacity if it must grow. Returns false if out of memory,
 * and then changes nothing. The arguments are evaluated more than once. */
#define HF_RESERVE(array, capacity, count)                                                                             \
    ((count) <= (capacity) ||                                                                                          \
     ((array) = hf__array_grow(array, &(capacity), count, sizeof *(array)), (count) <= (capacity)))

static inline void *hf__array_grow(void *array, size_t *capacity, size_t count, size_t size)
{
    size_t doubled = 2 * *capacity + 8, wanted = count > doubled ? count : doubled, bytes;
    void  *grown = ckd_mul(&bytes, wanted, size) ? nullptr : realloc(array, bytes);

    if (grown == NULL)
        return array;
    *capacity = wanted;
    return grown;
}

#endif

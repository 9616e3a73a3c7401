/* SPDX-License-Identifier: MIT */
/* Heap usage from glibc's mallinfo2(). */
#include <malloc.h>

#include "bench/bench.h"

double bench_heap_bytes(void)
{
    struct mallinfo2 heap = mallinfo2();

    return (double)heap.uordblks + (double)heap.hblkhd;
}

/* SPDX-License-Identifier: MIT */
/* Fallback for C libraries that do not report heap usage, such as musl and glibc before 2.33. */
#include <math.h>

#include "bench/bench.h"

double bench_heap_bytes(void)
{
    return NAN;
}

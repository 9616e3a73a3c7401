/* SPDX-License-Identifier: MIT */
#include "failing_calls.h"

#include <stddef.h>

void *real_malloc(size_t size) __asm__("__real_malloc");
void *real_calloc(size_t count, size_t size) __asm__("__real_calloc");
void *real_realloc(void *block, size_t size) __asm__("__real_realloc");
void *failing_malloc(size_t size) __asm__("__wrap_malloc");
void *failing_calloc(size_t count, size_t size) __asm__("__wrap_calloc");
void *failing_realloc(void *block, size_t size) __asm__("__wrap_realloc");

static _Thread_local long countdown;

void calls_fail(long n)
{
    countdown = n;
}

bool calls_stop_failing(void)
{
    bool has_failed = countdown == 0;

    countdown = 0;
    return has_failed;
}

static bool fails_now(void)
{
    return countdown > 0 && --countdown == 0;
}

void *failing_malloc(size_t size)
{
    return fails_now() ? NULL : real_malloc(size);
}

void *failing_calloc(size_t count, size_t size)
{
    return fails_now() ? NULL : real_calloc(count, size);
}

void *failing_realloc(void *block, size_t size)
{
    return fails_now() ? NULL : real_realloc(block, size);
}

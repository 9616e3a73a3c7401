/* SPDX-License-Identifier: MIT */
/*
 * Assertions of the rules in ARCHITECTURE.md and src/threads.md. Debug and sanitizer builds define
 * HF_ASSERTS. Other builds compile each condition, but do not evaluate it.
 */
#ifndef HF_BASE_ASSERT_H
#define HF_BASE_ASSERT_H

#include <stdio.h>
#include <stdlib.h>

#ifndef HF_ASSERTS
#define HF_ASSERTS 0
#endif

/* `rule` says what must hold. */
#define HF_ASSERT(condition, rule) (HF_ASSERTS && !(condition) ? hf__assert_failed(__func__, rule) : (void)0)

_Noreturn static inline void hf__assert_failed(const char *function, const char *rule)
{
    fprintf(stderr, "holdfast: assertion failed in %s(): %s\n", function, rule);
    abort();
}

#endif

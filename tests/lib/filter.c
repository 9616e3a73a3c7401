/* SPDX-License-Identifier: MIT */
/* Linked into every cmocka program: with HF_CASE=text it runs only the cases whose names contain that text. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

__attribute__((constructor)) static void filter_cases(void)
{
    static char pattern[256];
    const char *text = getenv("HF_CASE");

    if (text == NULL || *text == '\0')
        return;
    snprintf(pattern, sizeof pattern, "*%s*", text);
    cmocka_set_test_filter(pattern);
}

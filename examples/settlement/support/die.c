/* SPDX-License-Identifier: MIT */

/* Fatal errors. */
#include "support/die.h"

#include <holdfast.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>

void die(const char *format, ...)
{
    char    text[2048];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    fprintf(stderr, "settlement: %s\n", hf_redact(text, sizeof text));
    exit(2);
}

/* SPDX-License-Identifier: MIT */
/* Several servers' failures in one message, which has a bound. */
#ifndef HF_REDIS_REASON_H
#define HF_REDIS_REASON_H

#include <stddef.h>

/* Copies what fits of a failure of the server at `where`, which is told beside it: so it is "it" here. What is too long
 * ends at a word, and with "...". Returns the length. */
size_t hf__reason_truncate(char *text, size_t size, const char *reason, const char *address);

/* The same behind `before` and "where: ". */
size_t hf__reason_add(char *text, size_t size, const char *before, const char *address, const char *reason);

#endif

/* SPDX-License-Identifier: MIT */
/* Fits the errors of several servers into one message of limited size. */
#ifndef HF_REDIS_REASON_H
#define HF_REDIS_REASON_H

#include <stddef.h>

/* Copies an error message, replacing the server's `address` with "it". A message that is too long is cut at a word
 * and ends with "...". Returns the length. */
size_t hf__reason_truncate(char *text, size_t size, const char *reason, const char *address);

/* Like hf__reason_truncate(), but first writes `before`, the address and ": ". */
size_t hf__reason_add(char *text, size_t size, const char *before, const char *address, const char *reason);

#endif

/* SPDX-License-Identifier: MIT */
/* Characters, and their form in UTF-8. */
#ifndef HF_BASE_UNICODE_H
#define HF_BASE_UNICODE_H

#include "base/buffer.h"

#define HF_NOT_A_CHARACTER (-1L)
#define HF_HIGH_SURROGATES 0xd800
#define HF_LOW_SURROGATES 0xdc00
#define HF_SURROGATES_END 0xe000

bool hf__is_character(long code);
bool hf__is_utf8(const char *text);
void hf__utf8_add(hf__buffer *to, long code);

/* Returns the length of the first character of one or more bytes, or 0 if it is not valid. */
size_t hf__utf8_length(const unsigned char *bytes, size_t len);

#endif

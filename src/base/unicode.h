/* SPDX-License-Identifier: MIT */
/* Characters, and their form in UTF-8. The command uses the inline functions too. */
#ifndef HF_BASE_UNICODE_H
#define HF_BASE_UNICODE_H

#include <string.h>

#include "base/buffer.h"

#define HF_NOT_A_CHARACTER (-1L)
#define HF_HIGH_SURROGATES 0xd800
#define HF_LOW_SURROGATES 0xdc00
#define HF_SURROGATES_END 0xe000

bool hf__is_utf8(const char *text);
void hf__utf8_add(hf__buffer *to, long code);

static inline bool hf__is_character(long code)
{
    return code >= 0 && code <= 0x10ffff && (code < HF_HIGH_SURROGATES || code >= HF_SURROGATES_END);
}

/* How many bytes follow a character's first one. */
static inline int hf__utf8_further_bytes(long code)
{
    return (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
}

/* Decodes the first character of one or more bytes. Returns its length, or 0 if it is not valid by RFC 3629. */
static inline size_t hf__utf8_read(const void *text, size_t len, long *character)
{
    const unsigned char *bytes = text;
    long                 code = bytes[0];
    int                  further = (code >= 0xc0) + (code >= 0xe0) + (code >= 0xf0);

    if (further > 0)
        code &= 0x7f >> further;
    for (int i = 1; i <= further; i++) {
        if ((size_t)i >= len || (bytes[i] & 0xc0) != 0x80)
            return 0;
        code = code << 6 | (bytes[i] & 0x3f);
    }
    *character = code;
    return further == hf__utf8_further_bytes(code) && hf__is_character(code) ? (size_t)further + 1 : 0;
}

/* Some editors begin a file with a byte-order mark, which is no part of its text. */
static inline char *hf__skip_bom(char *text)
{
    return strncmp(text, "\xef\xbb\xbf", 3) == 0 ? text + 3 : text;
}

#endif

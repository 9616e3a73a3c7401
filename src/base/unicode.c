/* SPDX-License-Identifier: MIT */
#include "base/unicode.h"

#include <string.h>

bool hf__is_character(long code)
{
    return code >= 0 && code <= 0x10ffff && (code < HF_HIGH_SURROGATES || code >= HF_SURROGATES_END);
}

/* How many bytes follow a character's first one in UTF-8. */
static int further_bytes(long code)
{
    return (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
}

size_t hf__utf8_length(const unsigned char *bytes, size_t len)
{
    long code = bytes[0];
    int  further = (code >= 0xc0) + (code >= 0xe0) + (code >= 0xf0);

    if (further > 0)
        code &= 0x7f >> further;
    for (int i = 1; i <= further; i++) {
        if ((size_t)i >= len || (bytes[i] & 0xc0) != 0x80)
            return 0;
        code = code << 6 | (bytes[i] & 0x3f);
    }
    return further == further_bytes(code) && hf__is_character(code) ? (size_t)further + 1 : 0;
}

bool hf__is_utf8(const char *text)
{
    for (size_t left = strlen(text), step; left > 0; left -= step, text += step)
        if ((step = hf__utf8_length((const unsigned char *)text, left)) == 0)
            return false;
    return true;
}

void hf__utf8_add(hf__buffer *to, long code)
{
    static const unsigned char first_bits[] = {0x00, 0xc0, 0xe0, 0xf0};
    unsigned char              bytes[4];
    int                        further = further_bytes(code);

    for (int i = further; i > 0; i--, code >>= 6)
        bytes[i] = (unsigned char)(0x80 | (code & 0x3f));
    bytes[0] = (unsigned char)(first_bits[further] | code);
    hf__buffer_add(to, bytes, (size_t)further + 1);
}

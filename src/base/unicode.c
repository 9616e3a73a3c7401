/* SPDX-License-Identifier: MIT */
#include "base/unicode.h"

bool hf__is_character(long code)
{
    return code >= 0 && code <= 0x10ffff && (code < HF_HIGH_SURROGATES || code >= HF_SURROGATES_END);
}

/* How many bytes follow a character's first one in UTF-8. */
static int further_bytes(long code)
{
    return (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
}

static long read_utf8(const unsigned char **at)
{
    long code = *(*at)++;
    int  further = (code >= 0xc0) + (code >= 0xe0) + (code >= 0xf0);

    if (further > 0)
        code &= 0x7f >> further;
    for (int i = 0; i < further; i++) {
        if ((**at & 0xc0) != 0x80)
            return HF_NOT_A_CHARACTER;
        code = code << 6 | (*(*at)++ & 0x3f);
    }
    return further == further_bytes(code) ? code : HF_NOT_A_CHARACTER;
}

bool hf__is_utf8(const char *text)
{
    const unsigned char *at = (const unsigned char *)text;

    while (*at != '\0')
        if (!hf__is_character(read_utf8(&at)))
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

/* SPDX-License-Identifier: MIT */
#include "base/unicode.h"

bool hf__is_utf8(const char *text)
{
    long code;

    for (size_t left = strlen(text), step; left > 0; left -= step, text += step)
        if ((step = hf__utf8_read(text, left, &code)) == 0)
            return false;
    return true;
}

void hf__utf8_add(hf__buffer *to, long code)
{
    static const unsigned char first_bits[] = {0x00, 0xc0, 0xe0, 0xf0};
    unsigned char              bytes[4];
    int                        further = hf__utf8_further_bytes(code);

    for (int i = further; i > 0; i--, code >>= 6)
        bytes[i] = (unsigned char)(0x80 | (code & 0x3f));
    bytes[0] = (unsigned char)(first_bits[further] | code);
    hf__buffer_add(to, bytes, (size_t)further + 1);
}

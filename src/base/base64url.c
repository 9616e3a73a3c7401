/* SPDX-License-Identifier: MIT */
/* Regrouping bits between bytes and digits of six bits. */
#include "base/base64url.h"

#include <string.h>

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_";

void hf__base64url_encode(char *text, const unsigned char *bytes, size_t len)
{
    unsigned bits = 0, count = 0;

    for (size_t i = 0; i < len; i++) {
        bits = bits << 8 | bytes[i];
        for (count += 8; count >= 6; count -= 6)
            *text++ = digits[bits >> (count - 6) & 63];
    }
    if (count > 0)
        *text++ = digits[bits << (6 - count) & 63];
    *text = '\0';
}

bool hf__base64url_decode(unsigned char *bytes, size_t *len, const char *text, size_t text_len)
{
    unsigned bits = 0, count = 0;

    *len = 0;
    for (size_t i = 0; i < text_len; i++) {
        const char *digit = memchr(digits, text[i], sizeof digits - 1);
        if (digit == NULL)
            return false;
        bits = bits << 6 | (unsigned)(digit - digits);
        for (count += 6; count >= 8; count -= 8)
            bytes[(*len)++] = (unsigned char)(bits >> (count - 8));
    }
    return count < 6 && (bits & ((1U << count) - 1)) == 0;
}

/* SPDX-License-Identifier: MIT */
#include "base/hex.h"

#include <string.h>

static int value_of(char digit)
{
    int letter = (digit | 0x20) - 'a';

    return digit >= '0' && digit <= '9' ? digit - '0' : letter >= 0 && letter < 6 ? letter + 10 : -1;
}

int hf__hex_value(char digit, const char *alphabet)
{
    int value = value_of(digit);

    return value >= 0 && alphabet[value] == digit ? value : -1;
}

char *hf__hex_write(char *to, const void *bytes, size_t len)
{
    const unsigned char *from = bytes;

    for (size_t i = 0; i < len; i++) {
        *to++ = HF_HEX_LOWER[from[i] >> 4];
        *to++ = HF_HEX_LOWER[from[i] & 15];
    }
    *to = '\0';
    return to;
}

bool hf__hex_read(void *bytes, size_t len, const char *text)
{
    for (size_t i = 0; i < len; i++) {
        int high = value_of(text[2 * i]), low = high < 0 ? -1 : value_of(text[2 * i + 1]);
        if (low < 0)
            return false;
        ((unsigned char *)bytes)[i] = (unsigned char)(high << 4 | low);
    }
    return true;
}

void hf__hex_add(hf__buffer *to, const void *bytes, size_t len)
{
    if (hf__buffer_reserve(to, 2 * len))
        to->len = (size_t)(hf__hex_write(to->bytes + to->len, bytes, len) - to->bytes);
}

bool hf__hex_add_decoded(hf__buffer *to, const char *digits)
{
    size_t len = strspn(digits, HF_HEX_LOWER);
    char   byte;

    if (digits[len] != '\0' || len % 2 != 0)
        return false;
    for (; hf__hex_read(&byte, 1, digits); digits += 2)
        hf__buffer_add(to, &byte, 1);
    return true;
}

void hf__hex_digest(char hex[HF_DIGEST_HEX], const void *bytes, size_t len)
{
    unsigned char digest[HF_SHA256_SIZE];

    hf__sha256(bytes, len, digest);
    hf__hex_write(hex, digest, sizeof digest);
}

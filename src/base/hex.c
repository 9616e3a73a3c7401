/* SPDX-License-Identifier: MIT */
#include "base/hex.h"

#include <string.h>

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

/* SPDX-License-Identifier: MIT */
#include "transaction/values/hex.h"

#include <string.h>

static const char alphabet[] = "0123456789abcdef";

void hf__hex_add(hf__buffer *to, const void *bytes, size_t len)
{
    const unsigned char *from = bytes;

    for (size_t i = 0; i < len; i++)
        hf__buffer_add(to, (char[]){alphabet[from[i] >> 4], alphabet[from[i] & 15]}, 2);
}

static int value_of(char digit)
{
    return digit <= '9' ? digit - '0' : digit - 'a' + 10;
}

bool hf__hex_add_decoded(hf__buffer *to, const char *digits)
{
    size_t len = strspn(digits, alphabet);

    if (digits[len] != '\0' || len % 2 != 0)
        return false;
    for (size_t i = 0; i < len; i += 2)
        hf__buffer_add(to, &(char){(char)(value_of(digits[i]) << 4 | value_of(digits[i + 1]))}, 1);
    return true;
}

void hf__hex_digest(char hex[HF_DIGEST_HEX], const void *bytes, size_t len)
{
    unsigned char digest[HF_SHA256_SIZE];

    hf__sha256(bytes, len, digest);
    hf__hex_add(&(hf__buffer){.bytes = hex, .capacity = HF_DIGEST_HEX, .borrowed = true}, digest, sizeof digest);
}

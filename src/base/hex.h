/* SPDX-License-Identifier: MIT */
/* Bytes as pairs of hexadecimal digits. The command uses the inline functions too. */
#ifndef HF_BASE_HEX_H
#define HF_BASE_HEX_H

#include "base/buffer.h"
#include "base/sha256.h"

#define HF_HEX_LOWER "0123456789abcdef"
#define HF_HEX_UPPER "0123456789ABCDEF"
#define HF_DIGEST_HEX (2 * HF_SHA256_SIZE + 1) /* bytes of a digest with its NUL */

/* Returns the value of a digit in either case, or -1. */
static inline int hf__hex_value(char digit)
{
    int letter = (digit | 0x20) - 'a';

    return digit >= '0' && digit <= '9' ? digit - '0' : letter >= 0 && letter < 6 ? letter + 10 : -1;
}

/* Writes 2 * len digits in lower case, and a NUL. Returns the place of that NUL. */
static inline char *hf__hex_write(char *to, const void *bytes, size_t len)
{
    const unsigned char *from = bytes;

    for (size_t i = 0; i < len; i++) {
        *to++ = HF_HEX_LOWER[from[i] >> 4];
        *to++ = HF_HEX_LOWER[from[i] & 15];
    }
    *to = '\0';
    return to;
}

/* Reads len bytes. Returns false unless the text begins with 2 * len digits, in either case. */
static inline bool hf__hex_read(void *bytes, size_t len, const char *text)
{
    for (size_t i = 0; i < len; i++) {
        int high = hf__hex_value(text[2 * i]), low = high < 0 ? -1 : hf__hex_value(text[2 * i + 1]);
        if (low < 0)
            return false;
        ((unsigned char *)bytes)[i] = (unsigned char)(high << 4 | low);
    }
    return true;
}

void hf__hex_add(hf__buffer *to, const void *bytes, size_t len);

/* Adds the bytes for which the digits stand. Returns false unless they are pairs of digits in lower case. */
bool hf__hex_add_decoded(hf__buffer *to, const char *digits);

/* Writes the SHA-256 of the bytes. */
void hf__hex_digest(char hex[HF_DIGEST_HEX], const void *bytes, size_t len);

#endif

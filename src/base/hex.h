/* SPDX-License-Identifier: MIT */
/* Bytes as pairs of hexadecimal digits. */
#ifndef HF_BASE_HEX_H
#define HF_BASE_HEX_H

#include "base/buffer.h"
#include "base/sha256.h"

#define HF_HEX_LOWER "0123456789abcdef"
#define HF_HEX_UPPER "0123456789ABCDEF"
#define HF_DIGEST_HEX (2 * HF_SHA256_SIZE + 1) /* bytes of a digest with its NUL */

/* Returns the value of a digit of HF_HEX_LOWER or HF_HEX_UPPER, or -1 if that alphabet lacks it. */
int hf__hex_value(char digit, const char *alphabet);

/* Writes 2 * len digits in lower case, and a NUL. Returns the place of that NUL. */
char *hf__hex_write(char *to, const void *bytes, size_t len);

/* Reads len bytes. Returns false unless the text begins with 2 * len digits, in either case. */
bool hf__hex_read(void *bytes, size_t len, const char *text);

void hf__hex_add(hf__buffer *to, const void *bytes, size_t len);

/* Adds the bytes for which the digits stand. Returns false unless they are pairs of digits in lower case. */
bool hf__hex_add_decoded(hf__buffer *to, const char *digits);

/* Writes the SHA-256 of the bytes. */
void hf__hex_digest(char hex[HF_DIGEST_HEX], const void *bytes, size_t len);

#endif

/* SPDX-License-Identifier: MIT */
/* Hexadecimal digits, which need no escaping in SQL, and which no charset changes. */
#ifndef HF_TRANSACTION_HEX_H
#define HF_TRANSACTION_HEX_H

#include "base/buffer.h"
#include "base/sha256.h"

#define HF_DIGEST_HEX (2 * HF_SHA256_SIZE + 1) /* bytes of a digest with its NUL */

void hf__hex_add(hf__buffer *to, const void *bytes, size_t len);

/* Adds the bytes for which the digits stand. Returns false unless they are pairs of digits in lower case. */
bool hf__hex_add_decoded(hf__buffer *to, const char *digits);

/* Writes the SHA-256 of the bytes. */
void hf__hex_digest(char hex[HF_DIGEST_HEX], const void *bytes, size_t len);

#endif

/* SPDX-License-Identifier: MIT */
/* Base64 with the URL-safe alphabet and without padding (RFC 4648, section 5). */
#ifndef HF_BASE_BASE64URL_H
#define HF_BASE_BASE64URL_H

#include <stdbool.h>
#include <stddef.h>

/* The length of the text for `len` bytes, without its NUL. */
#define HF_BASE64URL_LEN(len) ((4 * (len) + 2) / 3)

void hf__base64url_encode(char *text, const unsigned char *bytes, size_t len);

/* `bytes` must have room for 3/4 of text_len. Returns false for any text that the encoder does not produce. */
bool hf__base64url_decode(unsigned char *bytes, size_t *len, const char *text, size_t text_len);

#endif

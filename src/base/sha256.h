/* SPDX-License-Identifier: MIT */
/* SHA-256 (FIPS 180-4). OpenSSL is optional, and every build must compute the same digests. */
#ifndef HF_BASE_SHA256_H
#define HF_BASE_SHA256_H

#include <stddef.h>

#define HF_SHA256_SIZE 32

void hf__sha256(const void *bytes, size_t len, unsigned char digest[HF_SHA256_SIZE]);

#endif

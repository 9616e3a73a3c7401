/* SPDX-License-Identifier: MIT */
/* The hash that keeps shortened names apart. Such names are stored, so it must never change. */
#ifndef CLI_HASH_H
#define CLI_HASH_H

#include <stdint.h>

static inline uint64_t fnv1a(const char *text)
{
    uint64_t hash = UINT64_C(0xcbf29ce484222325);

    for (; *text != '\0'; text++)
        hash = (hash ^ (unsigned char)*text) * UINT64_C(0x100000001b3);
    return hash;
}

#endif

/* SPDX-License-Identifier: MIT */
/* What the Redlock store keeps in a claim's cookie. */
#ifndef HF_STORES_REDLOCK_COOKIE_H
#define HF_STORES_REDLOCK_COOKIE_H

#include <stdint.h>

#include <holdfast/store.h>

typedef struct hf__redlock_cookie {
    uint16_t contacted;  /* bitmap of the servers that were sent an attempt */
    uint16_t unanswered; /* those that had not replied when the round ended */
    uint8_t  tries;      /* consecutive rounds with split votes */
} hf__redlock_cookie;

static inline hf__redlock_cookie hf__redlock_cookie_read(const hf_claim *claim)
{
    uint64_t cookie = (uint64_t)__atomic_load_n(&claim->cookie, __ATOMIC_RELAXED);

    return (hf__redlock_cookie){(uint16_t)cookie, (uint16_t)(cookie >> 16), (uint8_t)(cookie >> 32)};
}

static inline void hf__redlock_cookie_write(hf_claim *claim, hf__redlock_cookie cookie)
{
    uint64_t bits = (uint64_t)cookie.tries << 32 | (uint64_t)cookie.unanswered << 16 | cookie.contacted;

    __atomic_store_n(&claim->cookie, (int64_t)bits, __ATOMIC_RELAXED);
}

#endif

/* SPDX-License-Identifier: MIT */
/* SHA-256 of one piece of memory. The variables have the names that the standard gives them. */
#include "base/sha256.h"

#include <stdint.h>
#include <string.h>

#define BLOCK 64
#define ROUNDS 64

static const uint32_t k[ROUNDS] = {
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2,
};

static uint32_t rotr(uint32_t x, unsigned n)
{
    return x >> n | x << (32 - n);
}

static void put_big_endian(unsigned char *bytes, uint64_t value, size_t len)
{
    for (; len > 0; value >>= 8)
        bytes[--len] = (unsigned char)value;
}

static void expand(uint32_t w[ROUNDS], const unsigned char *block)
{
    for (int t = 0; t < 16; t++, block += 4)
        w[t] = (uint32_t)block[0] << 24 | (uint32_t)block[1] << 16 | (uint32_t)block[2] << 8 | block[3];
    for (int t = 16; t < ROUNDS; t++) {
        uint32_t s0 = rotr(w[t - 15], 7) ^ rotr(w[t - 15], 18) ^ w[t - 15] >> 3;
        uint32_t s1 = rotr(w[t - 2], 17) ^ rotr(w[t - 2], 19) ^ w[t - 2] >> 10;
        w[t] = s1 + w[t - 7] + s0 + w[t - 16];
    }
}

static void compress(uint32_t hash[8], const unsigned char *block)
{
    enum { A, B, C, D, E, F, G, H };
    uint32_t w[ROUNDS], v[8];

    expand(w, block);
    memcpy(v, hash, sizeof v);
    for (int t = 0; t < ROUNDS; t++) {
        uint32_t ch = (v[E] & v[F]) ^ (~v[E] & v[G]);
        uint32_t maj = (v[A] & v[B]) ^ (v[A] & v[C]) ^ (v[B] & v[C]);
        uint32_t t1 = v[H] + (rotr(v[E], 6) ^ rotr(v[E], 11) ^ rotr(v[E], 25)) + ch + k[t] + w[t];
        uint32_t t2 = (rotr(v[A], 2) ^ rotr(v[A], 13) ^ rotr(v[A], 22)) + maj;
        v[H] = v[G], v[G] = v[F], v[F] = v[E], v[E] = v[D] + t1;
        v[D] = v[C], v[C] = v[B], v[B] = v[A], v[A] = t1 + t2;
    }
    for (int i = 0; i < 8; i++)
        hash[i] += v[i];
}

void hf__sha256(const void *bytes, size_t len, unsigned char digest[HF_SHA256_SIZE])
{
    uint32_t hash[8] = {0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19};
    uint64_t bits = (uint64_t)len * 8;

    const unsigned char *next = bytes;
    unsigned char        last[BLOCK] = {0};

    for (; len >= BLOCK; len -= BLOCK, next += BLOCK)
        compress(hash, next);
    memcpy(last, next, len);
    last[len] = 0x80;
    if (len >= BLOCK - sizeof bits) {
        compress(hash, last);
        memset(last, 0, sizeof last);
    }
    put_big_endian(last + BLOCK - sizeof bits, bits, sizeof bits);
    compress(hash, last);
    for (size_t i = 0; i < 8; i++)
        put_big_endian(digest + i * sizeof *hash, hash[i], sizeof *hash);
}

/* SPDX-License-Identifier: MIT */
/* Random 128-bit ids. They come from the system, so parent and child share no generator state after a fork. */
#ifndef HF_BASE_ID_H
#define HF_BASE_ID_H

#include <stdbool.h>

#include <holdfast/store.h>

#define HF_ID_HEX 33 /* bytes of the hexadecimal form with its NUL */
#define HF_ID_UUID (HF_ID_HEX + 4)

/* Returns false if the system has no random bytes. */
bool hf__id_random(hf_id *id);

bool hf__random_fill(void *bytes, size_t count);

/* Returns a number from 0 to bound - 1, or 0 if the system has no random bytes. */
int64_t hf__random_below(int64_t bound);

/* Tests install a generator to make runs repeatable. NULL restores the system's generator. */
void hf__random_replace(bool (*fill)(void *bytes, size_t count));

void hf__id_hex(const hf_id *id, char hex[HF_ID_HEX]);

/* Writes the digits with the dashes of a UUID. Returns the place of the NUL. */
char *hf__id_uuid(const hf_id *id, char text[HF_ID_UUID]);

/* Returns false unless `hex` is 32 hexadecimal digits. */
bool hf__id_parse(hf_id *id, const char *hex);

bool hf__id_equal(const hf_id *a, const hf_id *b);

#endif

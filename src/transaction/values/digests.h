/* SPDX-License-Identifier: MIT */
/* The names of a transaction lock, in the form in which the database knows them. */
#ifndef HF_TRANSACTION_DIGESTS_H
#define HF_TRANSACTION_DIGESTS_H

#include <holdfast.h>

#include "base/buffer.h"

#define HF_NAME_DIGITS 32 /* of a name's SHA-256, as in a stamp */

/* Returns HF_OK or HF_EINVALID. */
[[nodiscard]] int hf__names_check(const char *const names[], size_t count, hf_error *err);

/* Adds the digests to an empty buffer: sorted, without duplicates, and with commas between them. Returns HF_OK,
 * HF_EINVALID or HF_EEXHAUSTED. */
[[nodiscard]] int hf__digests_of(hf__buffer *list, const char *const names[], size_t count, hf_error *err);

#endif

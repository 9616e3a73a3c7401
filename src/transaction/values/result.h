/* SPDX-License-Identifier: MIT */
/* The stored form of a result, with the tags that all languages share. See "Results" in src/stores/formats.md. */
#ifndef HF_TRANSACTION_RESULT_H
#define HF_TRANSACTION_RESULT_H

#include <holdfast/transaction.h>

#include "base/buffer.h"

/* These replace the content of `stored`. They return false if memory has run out. */
bool hf__tx_result_encode(hf__buffer *stored, const void *bytes, size_t len);
bool hf__tx_result_encode_json(hf__buffer *stored, const char *json);

/* Sets the outcome's result. Returns HF_OK, HF_RESULT_LOST or HF_EEXHAUSTED. */
[[nodiscard]] int hf__tx_result_decode(const hf__buffer *stored, hf_outcome *outcome, hf_error *err);

#endif

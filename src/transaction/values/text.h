/* SPDX-License-Identifier: MIT */
/* The strings of JSON. */
#ifndef HF_TRANSACTION_TEXT_H
#define HF_TRANSACTION_TEXT_H

#include "base/buffer.h"

/* Adds the text of a JSON string. Returns false if `json` is anything else, or has half of a surrogate pair. A part of
 * the text may have been added then. */
bool hf__text_add_unquoted(hf__buffer *to, const char *json);

#endif

/* SPDX-License-Identifier: MIT */
/* Text as the other languages see it: UTF-8, and the strings of JSON. */
#ifndef HF_TRANSACTION_TEXT_H
#define HF_TRANSACTION_TEXT_H

#include "base/buffer.h"

bool hf__text_is_utf8(const char *text);

/* Adds the text of a JSON string. Returns false if `json` is anything else, or has half of a surrogate pair. A part of
 * the text may have been added then. */
bool hf__text_add_unquoted(hf__buffer *to, const char *json);

#endif

/* SPDX-License-Identifier: MIT */
/* Reads the text of an INFO reply, which is untrusted. */
#ifndef HF_REDIS_INFO_H
#define HF_REDIS_INFO_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Return a field as printable text or as a number. A missing field gives "" or 0. */
const char *hf__info_text(const char *info, const char *field, char *text, size_t size);
int64_t     hf__info_number(const char *info, const char *field);

bool hf__info_is(const char *info, const char *field, const char *value);

/* Whether the section "memory" says that the server may evict Holdfast's keys. */
bool hf__info_may_evict(const char *info);

#endif

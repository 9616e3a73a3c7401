/* SPDX-License-Identifier: MIT */
/* Validating and ordering lock names, and escaping untrusted bytes for messages. */
#ifndef HF_BASE_NAME_H
#define HF_BASE_NAME_H

#include <holdfast.h>

#define HF_SHOWN_NAME 100                   /* the room for a name in a message */
#define HF_SHOWN_NAMES (HF_SHOWN_NAME + 40) /* with room for the count of the other names */

/* Returns HF_EINVALID unless the name has 1 to HF_NAME_MAX bytes and no NUL. */
[[nodiscard]] int hf__name_check(const char *name, size_t len, hf_error *err);

/* Returns HF_EINVALID if a user's name or key could be one of Holdfast's own. */
[[nodiscard]] int hf__name_check_reserved(const char *name, size_t len, hf_error *err);

/* The order of listings: byte by byte, like strcmp(). */
int hf__name_compare(const char *a, size_t a_len, const char *b, size_t b_len);

/* Every name has the prefix NULL. */
bool hf__name_has_prefix(const char *name, size_t len, const char *prefix);

/* Writes the name to `text` as printable ASCII, with other bytes as \xNN. Truncates a long name with "...". */
const char *hf__name_show(const char *name, size_t len, char *text, size_t size);

/* Writes as many of the names as fit, each in quotes. */
void hf__names_show(char text[HF_SHOWN_NAMES], const char *const names[], size_t count);

#endif

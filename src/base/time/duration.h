/* SPDX-License-Identifier: MIT */
/* Lengths of time as text. URLs, the command and Python all use this parser. docs/reference/urls.md has the forms. */
#ifndef HF_BASE_DURATION_H
#define HF_BASE_DURATION_H

#include <stdbool.h>
#include <stdint.h>

/* Parses "250ms", "1.5h", "1h30m", "90 min" or "PT10M", rounded up to a millisecond. A number alone counts in
 * `bare_ms`, and is malformed if that is 0. Returns false, and leaves *ms alone, if the text is malformed, negative or
 * too large. */
bool hf__duration_parse(const char *text, int64_t bare_ms, int64_t *ms);

/* The same, but it returns false rather than round. */
bool hf__duration_parse_exact(const char *text, int64_t bare_ms, int64_t *ms);

typedef struct hf__time_unit {
    int64_t     ms;
    const char *symbol, *word, *others[4];
} hf__time_unit;

/* The largest unit that divides `ms`. */
const hf__time_unit *hf__duration_unit(int64_t ms);

#endif

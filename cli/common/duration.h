/* SPDX-License-Identifier: MIT */
/* Human-readable durations. */
#ifndef CLI_DURATION_H
#define CLI_DURATION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Returns whether hf_parse_duration() accepts the text. */
[[nodiscard]] bool duration_parse(const char *text, int64_t *duration_ms);

/* Parses an optional sign, and then 0, a duration with units such as "1d6h", or a time of day such as "03:30". */
[[nodiscard]] bool duration_parse_offset(const char *text, int64_t *offset_ms);

/* Formats a duration as "0.25s", "42s", "3m10s" or "2h05m". */
const char *duration_format(int64_t duration_ms, char *text, size_t size);

#endif

/* SPDX-License-Identifier: MIT */
/* Formats holders and times for messages. */
#ifndef CLI_HOLDER_H
#define CLI_HOLDER_H

#include <holdfast.h>

/* Returns "by host:1234 (program, note) since 16:07:11" without the unknown parts, or NULL if out of memory. The
 * caller frees it. */
char *holder_format(const hf_holder *holder);

/* The same for a mark: "by ... at 16:07:11". */
char *holder_format_at(const hf_holder *holder);

/* Formats a wall-clock time in the local zone: "16:07:11" for today, otherwise "2026-11-30 16:07:11". */
const char *holder_time(int64_t since_ms, char *text, size_t size);

#endif

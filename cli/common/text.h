/* SPDX-License-Identifier: MIT */
/* Escapes untrusted bytes (names, notes, host names) for a terminal and for JSON.
 * The caller frees returned strings. NULL means out of memory. */
#ifndef CLI_TEXT_H
#define CLI_TEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/*
 * Escapes for a terminal. Printable characters are kept, those outside ASCII only in a UTF-8 locale. All other bytes
 * become \xNN, as do characters that hide or reorder text.
 */
char *text_escape(const char *bytes, size_t length);

/* Returns true if the bytes are a single line without characters that a terminal would interpret. */
bool text_is_printable(const char *bytes, size_t length);

/* Sanitizes for JSON. Invalid UTF-8 becomes U+FFFD, as do the characters from U+007F up that text_escape() escapes.
 * The JSON writer does the quoting. */
char *text_utf8(const char *bytes, size_t length);

/* Returns true if text_utf8() would leave the bytes unchanged. */
bool text_is_json_safe(const char *bytes, size_t length);

/* Encodes as lower-case hexadecimal. */
char *text_hex(const char *bytes, size_t length);

/* Truncates a result of text_escape() to at most `columns` terminal columns. */
void text_truncate(char *text, size_t columns);

/* Returns false unless the text is only the decimal digits of a number within the bounds. */
[[nodiscard]] bool text_parse_number(const char *text, int64_t min, int64_t max, int64_t *number);

#endif

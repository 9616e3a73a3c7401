/* SPDX-License-Identifier: MIT */
#include "transaction/values/text.h"

#include <stdlib.h>
#include <string.h>

#define NOT_A_CHARACTER (-1L)
#define HIGH_SURROGATES 0xd800
#define LOW_SURROGATES 0xdc00
#define SURROGATES_END 0xe000

static bool is_character(long code)
{
    return code >= 0 && code <= 0x10ffff && (code < HIGH_SURROGATES || code >= SURROGATES_END);
}

/* How many bytes follow a character's first one in UTF-8. */
static int further_bytes(long code)
{
    return (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
}

static long read_utf8(const unsigned char **at)
{
    long code = *(*at)++;
    int  further = (code >= 0xc0) + (code >= 0xe0) + (code >= 0xf0);

    if (further > 0)
        code &= 0x7f >> further;
    for (int i = 0; i < further; i++) {
        if ((**at & 0xc0) != 0x80)
            return NOT_A_CHARACTER;
        code = code << 6 | (*(*at)++ & 0x3f);
    }
    return further == further_bytes(code) ? code : NOT_A_CHARACTER;
}

bool hf__text_is_utf8(const char *text)
{
    const unsigned char *at = (const unsigned char *)text;

    while (*at != '\0')
        if (!is_character(read_utf8(&at)))
            return false;
    return true;
}

static void add_utf8(hf__buffer *to, long code)
{
    static const unsigned char first_bits[] = {0x00, 0xc0, 0xe0, 0xf0};
    unsigned char              bytes[4];
    int                        further = further_bytes(code);

    for (int i = further; i > 0; i--, code >>= 6)
        bytes[i] = (unsigned char)(0x80 | (code & 0x3f));
    bytes[0] = (unsigned char)(first_bits[further] | code);
    hf__buffer_add(to, bytes, (size_t)further + 1);
}

/* Reads a backslash, a "u" and four digits. */
static long read_code_unit(const char **at)
{
    char digits[5] = "";

    if (strncmp(*at, "\\u", 2) != 0 || strspn(*at + 2, "0123456789abcdefABCDEF") < 4)
        return NOT_A_CHARACTER;
    memcpy(digits, *at + 2, 4);
    *at += 6;
    return strtol(digits, NULL, 16);
}

static long read_escape(const char **at)
{
    static const char letters[] = "\"\\/bfnrt", meanings[] = "\"\\/\b\f\n\r\t";
    const char       *letter = memchr(letters, (*at)[1], sizeof letters - 1);

    if (letter != NULL) {
        *at += 2;
        return meanings[letter - letters];
    }
    long high = read_code_unit(at);
    if (high < HIGH_SURROGATES || high >= LOW_SURROGATES)
        return high;
    long low = read_code_unit(at);
    if (low < LOW_SURROGATES || low >= SURROGATES_END)
        return NOT_A_CHARACTER;
    return 0x10000 + ((high - HIGH_SURROGATES) << 10) + (low - LOW_SURROGATES);
}

bool hf__text_add_unquoted(hf__buffer *to, const char *json)
{
    if (*json++ != '"')
        return false;
    for (;;) {
        size_t plain = strcspn(json, "\"\\");

        hf__buffer_add(to, json, plain);
        json += plain;
        if (*json != '\\')
            return strcmp(json, "\"") == 0;
        long code = read_escape(&json);
        if (!is_character(code))
            return false;
        add_utf8(to, code);
    }
}

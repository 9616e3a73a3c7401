/* SPDX-License-Identifier: MIT */
#include "transaction/values/text.h"

#include <stdlib.h>
#include <string.h>

#include "base/unicode.h"

/* Reads a backslash, a "u" and four digits. */
static long read_code_unit(const char **at)
{
    char digits[5] = "";

    if (strncmp(*at, "\\u", 2) != 0 || strspn(*at + 2, "0123456789abcdefABCDEF") < 4)
        return HF_NOT_A_CHARACTER;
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
    if (high < HF_HIGH_SURROGATES || high >= HF_LOW_SURROGATES)
        return high;
    long low = read_code_unit(at);
    if (low < HF_LOW_SURROGATES || low >= HF_SURROGATES_END)
        return HF_NOT_A_CHARACTER;
    return 0x10000 + ((high - HF_HIGH_SURROGATES) << 10) + (low - HF_LOW_SURROGATES);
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
        if (!hf__is_character(code))
            return false;
        hf__utf8_add(to, code);
    }
}

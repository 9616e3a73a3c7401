/* SPDX-License-Identifier: MIT */
/* See text.h. */
#include "common/text.h"

#include <langinfo.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <wchar.h>

#include "base/hex.h"
#include "base/unicode.h"

/* Characters that a terminal may interpret, or that hide or reorder adjacent text. */
static bool is_dangerous(long c)
{
    return c < 0x20 || c == 0x5c || (c >= 0x7f && c < 0xa0) || c == 0xad || c == 0x61c || c == 0x180e ||
           (c >= 0x200b && c <= 0x200f) || (c >= 0x2028 && c <= 0x202e) || (c >= 0x2060 && c <= 0x206f) ||
           c == 0xfeff || (c >= 0xfff0 && c <= 0xfffb) || (c >= 0xe0000 && c <= 0xe0fff);
}

static bool locale_is_utf8(void)
{
    return strcmp(nl_langinfo(CODESET), "UTF-8") == 0;
}

char *text_escape(const char *bytes, size_t length)
{
    bool  wide = locale_is_utf8();
    char *text = malloc(length * 4 + 1), *out = text;

    for (size_t i = 0; text != NULL && i < length;) {
        long   c = 0;
        size_t size = hf__utf8_read(bytes + i, length - i, &c);
        if (size > 0 && !is_dangerous(c) && (c < 0x80 || wide)) {
            out = mempcpy(out, bytes + i, size);
            i += size;
            continue;
        }
        for (size_t end = i + (size > 0 ? size : 1); i < end; i++)
            out += sprintf(out, "\\x%02x", (unsigned char)bytes[i]);
    }
    if (text != NULL)
        *out = '\0';
    return text;
}

bool text_is_printable(const char *bytes, size_t length)
{
    for (size_t i = 0; i < length;) {
        long   c = 0;
        size_t size = hf__utf8_read(bytes + i, length - i, &c);
        if (size == 0) {
            c = (unsigned char)bytes[i];
            size = 1;
        }
        if (c != '\\' && is_dangerous(c))
            return false;
        i += size;
    }
    return true;
}

/* The JSON writer escapes only ASCII controls. Other dangerous characters would reach a terminal unescaped. */
static bool is_json_safe(long c)
{
    return c < 0x7f || !is_dangerous(c);
}

char *text_utf8(const char *bytes, size_t length)
{
    char *text = malloc(length * 3 + 1), *out = text;

    for (size_t i = 0; text != NULL && i < length;) {
        long   c;
        size_t size = hf__utf8_read(bytes + i, length - i, &c);
        bool   safe = size > 0 && is_json_safe(c);
        out = safe ? mempcpy(out, bytes + i, size) : mempcpy(out, "\xef\xbf\xbd", 3);
        i += size > 0 ? size : 1;
    }
    if (text != NULL)
        *out = '\0';
    return text;
}

bool text_is_json_safe(const char *bytes, size_t length)
{
    long c;

    for (size_t i = 0, size; i < length; i += size) {
        size = hf__utf8_read(bytes + i, length - i, &c);
        if (size == 0 || !is_json_safe(c))
            return false;
    }
    return true;
}

char *text_hex(const char *bytes, size_t length)
{
    char *text = malloc(length * 2 + 1);

    if (text != NULL)
        hf__hex_write(text, bytes, length);
    return text;
}

void text_truncate(char *text, size_t columns)
{
    mbstate_t state = {0};
    size_t    used = 0;

    while (*text != '\0') {
        wchar_t c;
        size_t  size = mbrtowc(&c, text, MB_CUR_MAX, &state);
        int     width = size == (size_t)-1 || size == (size_t)-2 ? -1 : wcwidth(c);
        if (width < 0 || used + (size_t)width > columns)
            break;
        used += (size_t)width;
        text += size;
    }
    *text = '\0';
}

bool text_parse_number(const char *text, int64_t min, int64_t max, int64_t *number)
{
    char *end;

    if (*text < '0' || *text > '9')
        return false;
    unsigned long long value = strtoull(text, &end, 10);
    if (*end != '\0' || value < (unsigned long long)min || value > (unsigned long long)max)
        return false;
    *number = (int64_t)value;
    return true;
}

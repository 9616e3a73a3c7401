/* SPDX-License-Identifier: MIT */
#include "base/prefixes.h"

#include <stdio.h>
#include <string.h>

#include "base/unicode.h"

#define SEPARATORS "/:"
#define OTHER "(other)"
#define OPEN_ROWS (HF_PREFIXES_MAX / 2)
#define LONG_WAIT_US 1000000

static size_t prefix_len(const char *name)
{
    const char *derived = strstr(name, HF_RESERVED);
    size_t      len = strspn(name, SEPARATORS);

    len += strcspn(name + len, SEPARATORS);
    if (derived != NULL && derived < name + len)
        len = (size_t)(derived - name);
    if (len <= HF_PREFIX_MAX)
        return len;
    len = HF_PREFIX_MAX;
    while (len > HF_PREFIX_MAX - 3 && (name[len] & 0xc0) == 0x80) /* inside a character */
        len--;
    return len;
}

/* Adds a row if fewer than `limit` prefixes have one. */
static size_t row_of(hf__prefixes *table, const char *name, size_t limit)
{
    size_t len = prefix_len(name);

    for (size_t i = 1; i <= table->last; i++)
        if (table->rows[i].len == len && memcmp(table->rows[i].bytes, name, len) == 0)
            return i;
    if (table->last >= limit)
        return 0;
    hf__prefix *row = &table->rows[++table->last];
    row->len = len;
    memcpy(row->bytes, name, len);
    return table->last;
}

static uint64_t rows_of(hf__prefixes *table, const char *const names[], size_t count, size_t limit)
{
    uint64_t rows = 0;

    for (size_t i = 0; i < count; i++)
        rows |= UINT64_C(1) << row_of(table, names[i], limit);
    return rows;
}

uint64_t hf__prefixes_begin_wait(hf__prefixes *table, const char *const names[], size_t count)
{
    uint64_t rows = rows_of(table, names, count, OPEN_ROWS);

    for (size_t i = 0; rows >> i != 0; i++)
        table->rows[i].waiting += rows >> i & 1;
    return rows;
}

void hf__prefixes_end_wait(hf__prefixes *table, uint64_t begun, const char *const names[], size_t count,
                           int64_t waited_us, int status)
{
    bool     was_long = waited_us >= LONG_WAIT_US && (status == HF_OK || status == HF_BUSY);
    uint64_t ended = was_long ? rows_of(table, names, count, HF_PREFIXES_MAX - 1) : begun;

    for (size_t i = 0; (begun | ended) >> i != 0; i++) {
        table->rows[i].waiting -= begun >> i & 1;
        if (ended >> i & 1) {
            table->rows[i].waits++;
            table->rows[i].waited_us += (uint64_t)waited_us;
        }
    }
}

static bool is_printable(const char *text)
{
    for (const unsigned char *c = (const unsigned char *)text; *c != '\0'; c++)
        if (c[0] < 0x20 || c[0] == 0x7f || (c[0] == 0xc2 && c[1] < 0xa0))
            return false;
    return hf__is_utf8(text);
}

/* No two prefixes get the same label, since a duplicate series makes a scrape fail. */
static void write_label(char *label, const char *prefix)
{
    bool printable = is_printable(prefix), is_reserved = strcmp(prefix, OTHER) == 0;

    for (size_t i = 0; prefix[i] != '\0'; i++) {
        unsigned char c = (unsigned char)prefix[i];
        if (c < 0x20 || c == '\\' || (c >= 0x7f && !printable) || (is_reserved && i == 0))
            label += snprintf(label, sizeof "\\x00", "\\x%02x", c);
        else
            *label++ = prefix[i];
    }
    *label = '\0';
}

int hf__prefixes_read(const hf__prefixes *table, hf_prefix_waits rows[], size_t capacity)
{
    size_t i = 0;

    for (; i <= table->last && i < capacity; i++) {
        const hf__prefix *row = &table->rows[i];
        rows[i] = (hf_prefix_waits){OTHER, row->waiting, row->waits, row->waited_us};
        if (i > 0)
            write_label(rows[i].label, row->bytes);
    }
    return (int)i;
}

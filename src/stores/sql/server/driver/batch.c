/* SPDX-License-Identifier: MIT */
/* See batch.h. */
#include "stores/sql/server/driver/batch.h"

#include <inttypes.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/array.h"
#include "base/error.h"
#include "base/hex.h"
#include "base/unicode.h"
#include "stores/sql/server/driver/statements.h"

#define CAPACITY_MIN 2048

void hf__batch_init(hf__batch *batch, const hf__dialect *dialect, bool ascii)
{
    memset(batch, 0, sizeof *batch);
    batch->dialect = dialect;
    batch->ascii = ascii;
    strcpy(batch->undo, batch->dialect->rollback);
}

void hf__batch_clear(hf__batch *batch)
{
    batch->len = batch->count = 0;
    batch->failed = false;
    strcpy(batch->undo, batch->dialect->rollback);
}

void hf__batch_free(hf__batch *batch)
{
    free(batch->text);
    batch->text = NULL;
    batch->capacity = batch->len = 0;
}

/* Reserves `more` bytes and a NUL. Returns NULL if out of memory. */
static char *reserve(hf__batch *batch, size_t more)
{
    if (HF_RESERVE(batch->text, batch->capacity, MAX(batch->len + more + 1, CAPACITY_MIN)))
        return batch->text + batch->len;
    batch->failed = true;
    return NULL;
}

static void put(hf__batch *batch, const char *text, size_t len)
{
    char *to = reserve(batch, len);

    if (to == NULL)
        return;
    memcpy(to, text, len);
    batch->len += len;
    batch->text[batch->len] = '\0';
}

static void put_hex(hf__batch *batch, const unsigned char *bytes, size_t len)
{
    char *to = reserve(batch, 2 * len);

    if (to != NULL)
        batch->len += (size_t)(hf__hex_write(to, bytes, len) - to);
}

/* Whether the text needs no escaping on any server. A plain literal is shorter than hex, and parsed faster. */
static bool is_plain(const unsigned char *text, size_t len)
{
    static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789 ._:/@+-";

    for (size_t i = 0; i < len; i++)
        if (text[i] == '\0' || strchr(plain, text[i]) == NULL)
            return false;
    return true;
}

/* Replaces characters that the server would reject with '?', so that a bad note never makes an acquire fail. */
static void put_text(hf__batch *batch, const unsigned char *text, size_t len)
{
    for (size_t i = 0; i < len;) {
        long   code;
        size_t n = hf__utf8_read(text + i, len - i, &code);
        if (n == 0 || (n > 1 && batch->ascii)) {
            put_hex(batch, (const unsigned char *)"?", 1);
            i += n > 0 ? n : 1;
            continue;
        }
        put_hex(batch, text + i, n);
        i += n;
    }
}

static void put_value(hf__batch *batch, const hf__sql_value *value)
{
    const hf__dialect *dialect = batch->dialect;
    char               number[24];

    switch (value->type) {
    case HF__SQL_NUMBER:
        put(batch, " ", value->number < 0); /* after a minus, its sign would begin a comment */
        put(batch, number, (size_t)snprintf(number, sizeof number, "%" PRId64, value->number));
        break;
    case HF__SQL_TEXT:
        if (is_plain(value->bytes, value->len)) {
            put(batch, "'", 1);
            put(batch, value->bytes, value->len);
            put(batch, "'", 1);
            break;
        }
        put(batch, dialect->text_before, strlen(dialect->text_before));
        put_text(batch, value->bytes, value->len);
        put(batch, dialect->text_after, strlen(dialect->text_after));
        break;
    default:
        put(batch, dialect->bytes_before, strlen(dialect->bytes_before));
        put_hex(batch, value->bytes, value->len);
        put(batch, dialect->bytes_after, strlen(dialect->bytes_after));
    }
}

void hf__batch_add_row(hf__batch *rows, const hf__sql_value *values, size_t count)
{
    const hf__dialect *dialect = rows->dialect;

    if (rows->count++ > 0)
        put(rows, dialect->row_between, strlen(dialect->row_between));
    put(rows, dialect->row_before, strlen(dialect->row_before));
    for (size_t i = 0; i < count; i++) {
        put(rows, ",", i > 0);
        put_value(rows, &values[i]);
    }
    put(rows, dialect->row_after, strlen(dialect->row_after));
}

void hf__batch_add_set(hf__batch *batch, int statement, const hf__batch *rows, const hf__sql_value *args, int count)
{
    const char *from = batch->dialect->statements[statement];
    const char *mark;

    if (batch->count > 0)
        put(batch, ";", 1);
    while ((mark = strchr(from, '?')) != NULL) {
        char *end;
        long  number = strtol(mark + 1, &end, 10);
        put(batch, from, (size_t)(mark - from));
        if (number == 0 && rows != NULL && !rows->failed)
            put(batch, rows->text, rows->len);
        else if (number < 1 || number > count)
            batch->failed = true;
        else
            put_value(batch, &args[number - 1]);
        from = end;
    }
    put(batch, from, strlen(from));
    batch->count++;
}

void hf__batch_add(hf__batch *batch, int statement, const hf__sql_value *args, int count)
{
    hf__batch_add_set(batch, statement, NULL, args, count);
}

void hf__batch_add_read(hf__batch *batch, int statement, const hf__sql_value *args, int count)
{
    bool first = batch->count == 0;

    if (first)
        hf__batch_add(batch, HF__DB_BEGIN, NULL, 0);
    hf__batch_add(batch, statement, args, count);
    if (first)
        hf__batch_add(batch, HF__DB_COMMIT, NULL, 0);
}

void hf__batch_add_item(hf__batch *batch, hf__sql_value value, size_t index, size_t count)
{
    put(batch, index == 0 ? "(" : ",", 1);
    put_value(batch, &value);
    if (index + 1 == count)
        put(batch, ")", 1);
}

void hf__batch_add_text(hf__batch *batch, const char *sql)
{
    if (batch->count > 0)
        put(batch, ";", 1);
    put(batch, sql, strlen(sql));
    batch->count++;
}

bool hf__db_report_own_error(const char *url, const char *message, int status, hf_error *err)
{
    const char *text = strstr(message, HF__DB_OWN_ERROR "the table");

    if (text == NULL)
        return false;
    text += strlen(HF__DB_OWN_ERROR);
    hf__fail(err, status, "the lock database %s: %.*s", url, (int)strcspn(text, "'\"\n"), text);
    return true;
}

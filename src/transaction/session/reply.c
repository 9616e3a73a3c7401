/* SPDX-License-Identifier: MIT */
#include "transaction/session/reply.h"

typedef struct value {
    size_t offset, len;
    bool   is_null;
} value;

static size_t count_values(const hf_reply *reply)
{
    return reply->values.len / sizeof(value);
}

void hf_reply_value(hf_reply *reply, size_t column, const void *text, size_t len)
{
    size_t index = count_values(reply);

    if (column == 0)
        hf__buffer_add(&reply->rows, &index, sizeof index);
    hf__buffer_add(&reply->values, &(value){reply->texts.len, len, text == NULL}, sizeof(value));
    if (text != NULL) {
        hf__buffer_add(&reply->texts, text, len);
        hf__buffer_add(&reply->texts, "", 1);
    }
    if (reply->rows.failed || reply->values.failed || reply->texts.failed)
        hf_reply_error(reply, HF_SQLSTATE_NO_MEMORY, 0, "out of memory for its rows");
}

void hf_reply_changed(hf_reply *reply, size_t rows)
{
    reply->changed = rows;
}

void hf_reply_error(hf_reply *reply, const char *sqlstate, int number, const char *message)
{
    if (!reply->failed)
        hf__sql_error_set(&reply->error, sqlstate, number, message);
    reply->failed = true;
}

void hf__tx_reply_clear(hf_reply *reply)
{
    hf__buffer_finish(&reply->texts);
    hf__buffer_finish(&reply->values);
    hf__buffer_finish(&reply->rows);
    *reply = (hf_reply){0};
}

size_t hf__tx_reply_rows(const hf_reply *reply)
{
    return reply->failed ? 0 : reply->rows.len / sizeof(size_t);
}

static size_t start_of(const hf_reply *reply, size_t row)
{
    return row < hf__tx_reply_rows(reply) ? ((const size_t *)reply->rows.bytes)[row] : count_values(reply);
}

bool hf__tx_reply_find(const hf_reply *reply, size_t row, size_t column, const char **text, size_t *len)
{
    if (row >= hf__tx_reply_rows(reply) || column >= start_of(reply, row + 1) - start_of(reply, row))
        return false;
    value found = ((const value *)reply->values.bytes)[start_of(reply, row) + column];
    *text = found.is_null ? NULL : reply->texts.bytes + found.offset;
    *len = found.len;
    return true;
}

const char *hf__tx_reply_first(const hf_reply *reply)
{
    const char *text;
    size_t      len;

    return hf__tx_reply_find(reply, 0, 0, &text, &len) && text != NULL ? text : "";
}

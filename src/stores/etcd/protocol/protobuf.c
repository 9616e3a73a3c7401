/* SPDX-License-Identifier: MIT */
/* See protobuf.h. */
#include "stores/etcd/protocol/protobuf.h"

#define VARINT_MAX 10

enum wire_type { VARINT = 0, FIXED64 = 1, LENGTH = 2, FIXED32 = 5 };

static bool advance(hf__bytes *bytes, uint64_t count)
{
    if (count > bytes->len)
        return false;
    bytes->at += count;
    bytes->len -= count;
    return true;
}

bool hf__bytes_skip(hf__bytes *bytes, const char *prefix)
{
    size_t len = strlen(prefix);

    return len == 0 || (bytes->len >= len && memcmp(bytes->at, prefix, len) == 0 && advance(bytes, len));
}

void hf__bytes_copy(char *text, size_t size, hf__bytes bytes)
{
    size_t len = bytes.len < size ? bytes.len : size - 1;

    if (len > 0)
        memcpy(text, bytes.at, len);
    text[len] = '\0';
}

static uint64_t tag_of(int field, enum wire_type type)
{
    return (uint64_t)field << 3 | type;
}

static size_t write_varint(unsigned char *to, uint64_t value)
{
    size_t len = 0;

    for (; value >= 0x80; value >>= 7)
        to[len++] = (unsigned char)(value | 0x80);
    to[len++] = (unsigned char)value;
    return len;
}

/* Inserts a tag and its number, which is a value or a length. */
static void insert_head(hf__buffer *out, size_t at, uint64_t tag, uint64_t number)
{
    unsigned char head[2 * VARINT_MAX];
    size_t        len = write_varint(head, tag), behind = out->len - at;

    len += write_varint(head + len, number);
    if (!hf__buffer_add(out, head, len))
        return;
    memmove(out->bytes + at + len, out->bytes + at, behind);
    memcpy(out->bytes + at, head, len);
}

void hf__pb_add_int(hf__buffer *out, int field, int64_t value)
{
    insert_head(out, out->len, tag_of(field, VARINT), (uint64_t)value);
}

void hf__pb_add_nonzero(hf__buffer *out, int field, int64_t value)
{
    if (value != 0)
        hf__pb_add_int(out, field, value);
}

void hf__pb_add_bytes(hf__buffer *out, int field, hf__bytes value)
{
    if (value.len == 0)
        return;
    insert_head(out, out->len, tag_of(field, LENGTH), value.len);
    hf__buffer_add(out, value.at, value.len);
}

void hf__pb_wrap(hf__buffer *out, int field, size_t start)
{
    insert_head(out, start, tag_of(field, LENGTH), out->len - start);
}

static bool read_varint(hf__bytes *in, uint64_t *value)
{
    *value = 0;
    for (size_t i = 0; i < in->len && i < VARINT_MAX; i++) {
        *value |= (uint64_t)(in->at[i] & 0x7f) << 7 * i;
        if ((in->at[i] & 0x80) == 0)
            return advance(in, i + 1);
    }
    return false;
}

static bool read_field(hf__bytes *in, uint64_t tag, uint64_t *number)
{
    switch (tag & 7) {
    case VARINT:
        return read_varint(in, number);
    case LENGTH:
        return read_varint(in, number) && advance(in, *number);
    case FIXED64:
        return advance(in, 8);
    case FIXED32:
        return advance(in, 4);
    default:
        return false;
    }
}

static bool find(hf__bytes *in, uint64_t wanted, uint64_t *number)
{
    uint64_t tag;

    while (read_varint(in, &tag) && read_field(in, tag, number))
        if (tag == wanted)
            return true;
    in->len = 0;
    return false;
}

int64_t hf__pb_int(hf__bytes message, int field)
{
    uint64_t value = 0;

    return find(&message, tag_of(field, VARINT), &value) ? (int64_t)value : 0;
}

bool hf__pb_next(hf__bytes *message, int field, hf__bytes *element)
{
    uint64_t len = 0;
    bool     found = find(message, tag_of(field, LENGTH), &len);

    *element = found ? (hf__bytes){message->at - len, len} : hf__bytes_of("");
    return found;
}

hf__bytes hf__pb_bytes(hf__bytes message, int field)
{
    hf__bytes value;

    hf__pb_next(&message, field, &value);
    return value;
}

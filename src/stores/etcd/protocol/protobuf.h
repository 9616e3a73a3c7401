/* SPDX-License-Identifier: MIT */
/* The part of the Protocol Buffers wire format that etcd uses: varints, byte strings and nested messages. */
#ifndef HF_ETCD_PROTOCOL_PROTOBUF_H
#define HF_ETCD_PROTOCOL_PROTOBUF_H

#include <stdint.h>
#include <string.h>

#include "base/buffer.h"

/* A view of bytes that belong to a buffer or a string. */
typedef struct hf__bytes {
    const char *at;
    size_t      len;
} hf__bytes;

static inline hf__bytes hf__bytes_of(const char *text)
{
    return (hf__bytes){text, strlen(text)};
}

/* Returns false unless the bytes begin with the prefix, which is then removed. */
bool hf__bytes_skip(hf__bytes *bytes, const char *prefix);

/* Copies as much as fits, and adds a NUL. */
void hf__bytes_copy(char *text, size_t size, hf__bytes bytes);

/* The first always writes its field, as a oneof or a repeated field needs. The others omit 0 and empty values. */
void hf__pb_add_int(hf__buffer *out, int field, int64_t value);
void hf__pb_add_nonzero(hf__buffer *out, int field, int64_t value);
void hf__pb_add_bytes(hf__buffer *out, int field, hf__bytes value);

/* Turns the bytes from offset `start` on into the contents of a field. */
void hf__pb_wrap(hf__buffer *out, int field, size_t start);

/* The readers accept any input: a message ends at its first malformed field. An absent field is 0 or empty. */
int64_t   hf__pb_int(hf__bytes message, int field);
hf__bytes hf__pb_bytes(hf__bytes message, int field);

/* Advances *message past the next element of a repeated field. Returns false if there is none. */
bool hf__pb_next(hf__bytes *message, int field, hf__bytes *element);

#endif

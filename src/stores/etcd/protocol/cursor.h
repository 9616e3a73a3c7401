/* SPDX-License-Identifier: MIT */
/*
 * Divides a long range of keys into the ranges of its pages.
 *
 * The server passes over all keys of a range for each page of it, whatever the limit. With a million keys that takes
 * about a second. So while a range has many keys, the next one covers only those that share more bytes with the last.
 * The ranges widen again where the keys thin out. Together they cover the whole range, in order.
 */
#ifndef HF_ETCD_PROTOCOL_CURSOR_H
#define HF_ETCD_PROTOCOL_CURSOR_H

#include "base/buffer.h"
#include "stores/etcd/protocol/protobuf.h"

#define HF__ETCD_PAGE_KEYS 1000

typedef struct hf__etcd_cursor {
    hf__buffer from, to; /* the range of the next page; either has `failed` if memory has run out */
    hf__bytes  end;      /* of the whole range */
    size_t     depth;    /* `to` follows all keys that begin with this many bytes of `from` */
    bool       widened;  /* the range is the rest of a shorter prefix */
} hf__etcd_cursor;

/* What the server has answered for a range. */
typedef struct hf__etcd_page {
    hf__bytes first, last; /* of the keys that it has sent */
    bool      more;        /* the range has keys after the last */
    int64_t   count;       /* of all keys in the range */
} hf__etcd_page;

/* An `end` of one NUL means "no end", as it does for the server. It must stay valid. */
void hf__etcd_cursor_init(hf__etcd_cursor *cursor, hf__bytes from, hf__bytes end);
void hf__etcd_cursor_finish(hf__etcd_cursor *cursor);

/* Moves on to the next range. Returns false if there is none. */
bool hf__etcd_cursor_advance(hf__etcd_cursor *cursor, const hf__etcd_page *page);

/* Sets `end` to the lowest key above all keys with this prefix, or to "no end". */
void hf__etcd_prefix_end(hf__buffer *end, hf__bytes prefix);

#endif

/* SPDX-License-Identifier: MIT */
/*
 * hiredis's reader with limits on the bytes, array elements and nesting depth of one reply. hiredis allocates an
 * array by its announced length before the elements arrive, and it frees nested arrays recursively. Without limits a
 * server could exhaust the client's memory or stack.
 */
#ifndef HF_REDIS_READER_H
#define HF_REDIS_READER_H

#include <stdbool.h>
#include <stddef.h>

#include <hiredis/hiredis.h>

#define HF__READER_BYTES (32u << 20)
#define HF__READER_ELEMENTS (512u << 10)
#define HF__READER_DEPTH 8 /* the limit of hiredis before 1.0; Redis nests four levels */

/* Must not be moved after hf__reader_init(). */
typedef struct hf__reader {
    redisReader              *reader;
    redisReplyObjectFunctions functions;       /* these enforce the limits */
    redisReplyObjectFunctions defaults;        /* hiredis's own */
    size_t                    bytes, elements; /* size of the current reply so far */
} hf__reader;

/* Returns false if out of memory. */
bool hf__reader_init(hf__reader *reader);
void hf__reader_finish(hf__reader *reader);

/* Returns false if out of memory or if a limit was exceeded. */
bool hf__reader_feed(hf__reader *reader, const void *bytes, size_t len);

/* Sets *reply to the next reply, or to NULL if none is complete. Returns false and sets *reason if the input is not
 * RESP or exceeds a limit. The reader is unusable after that. */
bool hf__reader_next(hf__reader *reader, redisReply **reply, const char **reason);

#endif

/* SPDX-License-Identifier: MIT */
/* A growing byte buffer for keys and commands. */
#ifndef HF_REDIS_BUFFER_H
#define HF_REDIS_BUFFER_H

#include <stdbool.h>
#include <stddef.h>

/* A growing piece of text for keys and commands; starts zeroed, or with `borrowed` room of the caller's, which it
 * leaves when it outgrows it. */
typedef struct hf__buffer {
    char  *bytes; /* ended by a NUL that does not count */
    size_t len, capacity;
    bool   borrowed;
    bool   failed; /* there was no memory; what was added since is missing */
} hf__buffer;

void hf__buffer_finish(hf__buffer *buffer);

static inline bool hf__buffer_has_space(const hf__buffer *buffer, size_t more)
{
    return !buffer->failed && buffer->capacity > buffer->len + more;
}

/* Room for `more` bytes and the NUL. False: no memory, now or before. */
bool hf__buffer_reserve(hf__buffer *buffer, size_t more);

/* Returns false if memory has run out, now or earlier. */
bool hf__buffer_add(hf__buffer *buffer, const void *bytes, size_t len);

#endif

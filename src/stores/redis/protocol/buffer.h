/* SPDX-License-Identifier: MIT */
/* A growing byte buffer for keys and commands. */
#ifndef HF_REDIS_BUFFER_H
#define HF_REDIS_BUFFER_H

#include <stdbool.h>
#include <stddef.h>

/* A growing piece of text for keys and commands; starts zeroed, or with `borrowed` room of the caller's, which it
 * leaves when it outgrows it. */
typedef struct hf__text {
    char  *bytes; /* ended by a NUL that does not count */
    size_t len, room;
    bool   borrowed;
    bool   failed; /* there was no memory; what was added since is missing */
} hf__text;

void hf__text_finish(hf__text *text);

static inline bool hf__text_has_room(const hf__text *text, size_t more)
{
    return !text->failed && text->room > text->len + more;
}

/* Room for `more` bytes and the NUL. False: no memory, now or before. */
bool hf__text_reserve(hf__text *text, size_t more);

/* Returns false if memory has run out, now or earlier. */
bool hf__layout_add(hf__text *text, const void *bytes, size_t len);

#endif

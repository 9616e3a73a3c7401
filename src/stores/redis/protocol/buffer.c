/* SPDX-License-Identifier: MIT */
/* A growing byte buffer. See buffer.h. */
#include "stores/redis/protocol/buffer.h"

#include <stdlib.h>
#include <string.h>

#define ROOM_MIN 256

void hf__text_finish(hf__text *text)
{
    if (!text->borrowed)
        free(text->bytes);
    *text = (hf__text){.bytes = NULL};
}

bool hf__text_reserve(hf__text *text, size_t more)
{
    size_t room = text->room > 0 ? text->room : ROOM_MIN;
    char  *bytes;

    if (text->failed)
        return false;
    if (text->room > text->len + more)
        return true;
    while (room <= text->len + more)
        room *= 2;
    bytes = text->borrowed ? malloc(room) : realloc(text->bytes, room);
    if (bytes == NULL) {
        text->failed = true;
        return false;
    }
    if (text->borrowed)
        memcpy(bytes, text->bytes, text->len);
    text->bytes = bytes;
    text->room = room;
    text->borrowed = false;
    return true;
}

bool hf__layout_add(hf__text *text, const void *bytes, size_t len)
{
    if (!hf__text_has_room(text, len) && !hf__text_reserve(text, len))
        return false;
    memcpy(text->bytes + text->len, bytes, len);
    text->len += len;
    text->bytes[text->len] = '\0';
    return true;
}

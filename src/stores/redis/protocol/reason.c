/* SPDX-License-Identifier: MIT */
/* See reason.h. */
#include "stores/redis/protocol/reason.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#define MORE "..."

static bool ends_with(const char *text, size_t len, const char *end)
{
    size_t end_len = strlen(end);

    return len >= end_len && memcmp(text + len - end_len, end, end_len) == 0;
}

/* "cannot connect to the Redis server h:1: refused" becomes "cannot connect to it: refused". */
static void say_it(char *text, size_t size, const char *reason, const char *where)
{
    static const char *const kinds[] = {"the Redis server ", "the Sentinel ", ""};
    const char              *at = where[0] != '\0' ? strstr(reason, where) : NULL;
    size_t                   len = at != NULL ? (size_t)(at - reason) : 0;

    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        if (at == NULL || !ends_with(reason, len, kinds[i]))
            continue;
        snprintf(text, size, "%.*sit%s", (int)(len - strlen(kinds[i])), reason, at + strlen(where));
        return;
    }
    snprintf(text, size, "%s", reason);
}

size_t hf__reason_cut(char *text, size_t size, const char *reason, const char *where)
{
    char   whole[512];
    size_t len;

    if (size == 0)
        return 0;
    say_it(whole, sizeof whole, reason, where);
    len = strlen(whole);
    if (len >= size) {
        len = size > sizeof MORE ? size - sizeof MORE : 0;
        while (len > 0 && whole[len] != ' ')
            len--;
        while (len > 0 && strchr(" :;,(", whole[len - 1]) != NULL)
            len--;
        snprintf(whole + len, sizeof whole - len, "%s", size >= sizeof MORE ? MORE : "");
        len = strlen(whole);
    }
    memcpy(text, whole, len + 1);
    return len;
}

size_t hf__reason_add(char *text, size_t size, const char *before, const char *where, const char *reason)
{
    int    len = size > 0 ? snprintf(text, size, "%s%s: ", before, where) : 0;
    size_t used = (size_t)len < size ? (size_t)len : 0;

    return used + hf__reason_cut(text + used, size - used, reason, where);
}

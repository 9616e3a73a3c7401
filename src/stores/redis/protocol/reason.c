/* SPDX-License-Identifier: MIT */
/* Shortens error messages. See reason.h. */
#include "stores/redis/protocol/reason.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

#define ELLIPSIS "..."

static bool ends_with(const char *text, size_t len, const char *end)
{
    size_t end_len = strlen(end);

    return len >= end_len && memcmp(text + len - end_len, end, end_len) == 0;
}

/* "cannot connect to the Redis server h:1: refused" becomes "cannot connect to it: refused". */
static void replace_address(char *text, size_t size, const char *reason, const char *address)
{
    static const char *const kinds[] = {"the Redis server ", "the Sentinel ", ""};
    const char              *at = address[0] != '\0' ? strstr(reason, address) : NULL;
    size_t                   len = at != NULL ? (size_t)(at - reason) : 0;

    for (size_t i = 0; i < sizeof kinds / sizeof kinds[0]; i++) {
        if (at == NULL || !ends_with(reason, len, kinds[i]))
            continue;
        snprintf(text, size, "%.*sit%s", (int)(len - strlen(kinds[i])), reason, at + strlen(address));
        return;
    }
    snprintf(text, size, "%s", reason);
}

size_t hf__reason_truncate(char *text, size_t size, const char *reason, const char *address)
{
    char   full[512];
    size_t len;

    if (size == 0)
        return 0;
    replace_address(full, sizeof full, reason, address);
    len = strlen(full);
    if (len >= size) {
        len = size > sizeof ELLIPSIS ? size - sizeof ELLIPSIS : 0;
        while (len > 0 && full[len] != ' ')
            len--;
        while (len > 0 && strchr(" :;,(", full[len - 1]) != NULL)
            len--;
        snprintf(full + len, sizeof full - len, "%s", size >= sizeof ELLIPSIS ? ELLIPSIS : "");
        len = strlen(full);
    }
    memcpy(text, full, len + 1);
    return len;
}

size_t hf__reason_add(char *text, size_t size, const char *before, const char *address, const char *reason)
{
    int    len = size > 0 ? snprintf(text, size, "%s%s: ", before, address) : 0;
    size_t used = (size_t)len < size ? (size_t)len : 0;

    return used + hf__reason_truncate(text + used, size - used, reason, address);
}

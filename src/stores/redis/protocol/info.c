/* SPDX-License-Identifier: MIT */
/* The fields of an INFO reply. See info.h. */
#include "stores/redis/protocol/info.h"

#include <stdlib.h>
#include <string.h>

#include "base/name.h"

const char *hf__info_text(const char *info, const char *field, char *text, size_t size)
{
    size_t len = strlen(field);

    text[0] = '\0';
    for (const char *line = info; line != NULL; line = strchr(line, '\n')) {
        line += *line == '\n';
        if (strncmp(line, field, len) == 0 && line[len] == ':') {
            hf__name_show(line + len + 1, strcspn(line + len + 1, "\r\n"), text, size);
            break;
        }
    }
    return text;
}

int64_t hf__info_number(const char *info, const char *field)
{
    char text[32];

    return strtoll(hf__info_text(info, field, text, sizeof text), NULL, 10);
}

bool hf__info_is(const char *info, const char *field, const char *value)
{
    char text[64];

    return strcmp(hf__info_text(info, field, text, sizeof text), value) == 0;
}

/* Locks and marks have a TTL, so the volatile-* policies evict them too. A managed service may hide its limit. */
bool hf__info_may_evict(const char *info)
{
    return !hf__info_is(info, "maxmemory", "0") && !hf__info_is(info, "maxmemory_policy", "noeviction") &&
           !hf__info_is(info, "maxmemory_policy", "");
}

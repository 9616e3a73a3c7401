/* SPDX-License-Identifier: MIT */
#include "admin/production.h"

#include <stdio.h>
#include <string.h>

/* Without INFO, nothing shows that Redis keeps its writes. */
#define LOST_WRITES "persistence,appendfsync,rewrites,durability,synchronous,replication,min-replicas,INFO"
#define OF_STORES "origin,writers,anonymous,flushes,password"
#define OF_DATABASES "commits,failover,engines,replica,trial,locks,pruning,holders"

bool production_forbids(const char *topic)
{
    return topic_is_among(topic, LOST_WRITES "," OF_STORES "," OF_DATABASES);
}

bool topic_is_among(const char *topic, const char *list)
{
    for (const char *at = list; at != NULL; at = strchr(at, ',')) {
        at += strspn(at, ", ");
        if (strcspn(at, ",") == strlen(topic) && strncmp(at, topic, strlen(topic)) == 0)
            return true;
    }
    return false;
}

char *option_to_accept(const char *topic)
{
    const char *quote = strchr(topic, ' ') != NULL ? "'" : "";
    char       *option;

    return asprintf(&option, "--accept %s%s%s", quote, topic, quote) < 0 ? NULL : option;
}

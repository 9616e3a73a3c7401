/* SPDX-License-Identifier: MIT */
/* See census.h. */
#include "stores/redis/protocol/census.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "stores/redis/protocol/info.h"
#include "stores/redis/protocol/reply.h"

#define CONNECTED_MAX 10000

/* Returns the value of a field in a replica's line, such as "slave0:ip=10.0.0.2,port=6379,state=online", or "". */
static const char *value_in(const char *line, const char *field)
{
    const char *at = memmem(line, strcspn(line, "\r\n"), field, strlen(field));

    return at != nullptr ? at + strlen(field) : "";
}

/* A state that is not listed here counts as online, and so does a replica that has no line. */
static bool awaits_its_copy(const char *line)
{
    const char *state = value_in(line, ",state=");

    return strncmp(state, "wait_", 5) == 0 || strncmp(state, "send_", 5) == 0 || strncmp(state, "bg_", 3) == 0;
}

static void count_replica(hf__census *census, const char *line, int64_t confirmed_offset)
{
    int64_t offset = strtoll(value_in(line, ",offset="), nullptr, 10);

    if (awaits_its_copy(line)) {
        census->online -= census->online > 0;
    } else if (offset > 0) {
        census->keeping_up += offset >= confirmed_offset;
        census->portless += strncmp(value_in(line, ",port="), "0,", 2) == 0;
    }
}

hf__census hf__census_of_info(const char *info, int64_t confirmed_offset)
{
    int64_t    connected = hf__info_number(info, "connected_slaves");
    hf__census census = {.is_known = !hf__info_is(info, "connected_slaves", ""),
                         .is_replica = hf__info_is(info, "role", "slave") || hf__info_is(info, "role", "replica"),
                         .connected = (int)MIN(MAX(connected, 0), CONNECTED_MAX),
                         .offset = hf__info_number(info, "master_repl_offset")};

    census.online = census.connected;
    for (const char *line = info; (line = strstr(line, "\nslave")) != nullptr;)
        count_replica(&census, ++line, confirmed_offset);
    return census;
}

hf__census hf__census_of_memory(const redisReply *stats)
{
    const redisReply *backlog = hf__reply_field(stats, "replication.backlog");
    int64_t           bytes = backlog != nullptr ? hf__reply_number(backlog, -1) : -1;

    return (hf__census){.is_known = bytes >= 0, .is_bound = true, .connected = bytes > 0, .online = bytes > 0};
}

int hf__census_least(const hf__census *census)
{
    return MIN(census->portless + 1, census->online);
}

int hf__census_awaited(const hf__census *census)
{
    return MIN(MAX(census->keeping_up, hf__census_least(census)), census->online);
}

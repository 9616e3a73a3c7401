/* SPDX-License-Identifier: MIT */
/* A census is what a master says about its replicas at one moment. It decides how many must confirm a write. */
#ifndef HF_REDIS_CENSUS_H
#define HF_REDIS_CENSUS_H

#include <stdint.h>

#include <hiredis/hiredis.h>

typedef struct hf__census {
    bool    is_known; /* otherwise the other fields are 0, which does not mean that there are no replicas */
    bool    is_replica;
    bool    is_bound; /* the replicas that it counts may have left */
    int     connected;
    int     online;     /* those that are not waiting for their first copy of the data */
    int     keeping_up; /* the online ones that have acknowledged the offset which the reader was given */
    int     portless;   /* the online ones that acknowledge writes, but have no port at which clients could find them */
    int64_t offset;     /* of the master's latest write */
} hf__census;

/* Reads the section "replication" of INFO. A replica that has never acknowledged anything does not keep up. */
[[nodiscard]] hf__census hf__census_of_info(const char *info, int64_t confirmed_offset);

/* Reads the reply to MEMORY STATS, for a user who may not run INFO. A master has a backlog from when its first replica
 * connects until long after its last one has left. So a backlog counts as one replica. */
[[nodiscard]] hf__census hf__census_of_memory(const redisReply *stats);

/* How many confirmations a write waits for. */
[[nodiscard]] int hf__census_awaited(const hf__census *census);

/* How many are enough once that wait has run out. WAIT does not say who has confirmed, and a tool that copies the data
 * cannot take over. So the portless replicas are never enough while there is another one. */
[[nodiscard]] int hf__census_least(const hf__census *census);

#endif

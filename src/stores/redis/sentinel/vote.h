/* SPDX-License-Identifier: MIT */
/*
 * Chooses the master from the views of the Sentinels. These are pure functions, without locks or clocks.
 *
 * A majority of the URL's Sentinels decides. If no majority is reachable, or none agrees for a while, the newest
 * view wins. Sentinels number their failovers (the configuration epoch), and the leader of a failover knows about it
 * first.
 *
 * A view that is older than the current one is ignored. So the client does not return to an old master that restarts
 * before the Sentinels have demoted it. The exception is when all reachable Sentinels agree and form a majority,
 * which means that they were set up from scratch.
 */
#ifndef HF_REDIS_VOTE_H
#define HF_REDIS_VOTE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* One Sentinel's view of the master. */
typedef struct hf__sentinel_view {
    bool    has_master;
    bool    discovered; /* learned from other Sentinels; does not count towards the majority */
    int64_t epoch;      /* the failover that promoted this master */
    char    host[256];
    char    port[8];
} hf__sentinel_view;

bool hf__sentinel_same(const hf__sentinel_view *a, const hf__sentinel_view *b);

/* How many of the URL's Sentinels name a master, and how many form a majority. */
size_t hf__sentinel_responders(const hf__sentinel_view *views, size_t count);
size_t hf__sentinel_majority(const hf__sentinel_view *views, size_t count);

/* Returns the index of the view to adopt, or -1 to keep `current`, which may have no master. `may_wait` says that
 * more replies may arrive soon. */
int hf__sentinel_vote(const hf__sentinel_view *views, size_t count, const hf__sentinel_view *current, bool may_wait);

#endif

/* SPDX-License-Identifier: MIT */
/* Chooses the master. See vote.h. */
#include "stores/redis/sentinel/vote.h"

#include <string.h>
#include <strings.h>

bool hf__sentinel_same(const hf__sentinel_view *a, const hf__sentinel_view *b)
{
    return a->has_master && b->has_master && strcasecmp(a->host, b->host) == 0 && strcmp(a->port, b->port) == 0;
}

size_t hf__sentinel_responders(const hf__sentinel_view *views, size_t count)
{
    size_t responders = 0;

    for (size_t i = 0; i < count; i++)
        responders += views[i].has_master && !views[i].discovered;
    return responders;
}

size_t hf__sentinel_majority(const hf__sentinel_view *views, size_t count)
{
    size_t configured = 0;

    for (size_t i = 0; i < count; i++)
        configured += !views[i].discovered;
    return configured / 2 + 1;
}

static size_t votes_for(const hf__sentinel_view *views, size_t count, const hf__sentinel_view *which,
                        bool use_discovered)
{
    size_t votes = 0;

    for (size_t i = 0; i < count; i++)
        votes += (use_discovered || !views[i].discovered) && hf__sentinel_same(&views[i], which);
    return votes;
}

/* The newest view, among the URL's Sentinels, that names the same server as `which`. */
static int newest_for(const hf__sentinel_view *views, size_t count, const hf__sentinel_view *which)
{
    int best = -1;

    for (size_t i = 0; i < count; i++)
        if (!views[i].discovered && hf__sentinel_same(&views[i], which) &&
            (best < 0 || views[i].epoch > views[best].epoch))
            best = (int)i;
    return best;
}

/* Returns the view that a majority shares, or -1. */
static int agreed(const hf__sentinel_view *views, size_t count)
{
    size_t majority = hf__sentinel_majority(views, count);

    for (size_t i = 0; i < count; i++)
        if (views[i].has_master && votes_for(views, count, &views[i], false) >= majority)
            return newest_for(views, count, &views[i]);
    return -1;
}

static bool beats(const hf__sentinel_view *views, size_t count, const hf__sentinel_view *a, const hf__sentinel_view *b)
{
    if (a->epoch != b->epoch)
        return a->epoch > b->epoch;
    return votes_for(views, count, a, true) > votes_for(views, count, b, true);
}

static int newest(const hf__sentinel_view *views, size_t count)
{
    int best = -1;

    for (size_t i = 0; i < count; i++)
        if (views[i].has_master && (best < 0 || beats(views, count, &views[i], &views[best])))
            best = (int)i;
    return best;
}

int hf__sentinel_vote(const hf__sentinel_view *views, size_t count, const hf__sentinel_view *current, bool may_wait)
{
    size_t responders = hf__sentinel_responders(views, count);
    int    best = responders >= hf__sentinel_majority(views, count) ? agreed(views, count) : -1;

    if (best >= 0) {
        bool all = votes_for(views, count, &views[best], false) == responders;
        return !current->has_master || views[best].epoch >= current->epoch || all ? best : -1;
    }
    if (may_wait)
        return -1;
    best = newest(views, count);
    if (best < 0 ||
        (current->has_master && views[best].epoch <= current->epoch && !hf__sentinel_same(&views[best], current)))
        return -1;
    return !current->has_master || views[best].epoch >= current->epoch ? best : -1;
}

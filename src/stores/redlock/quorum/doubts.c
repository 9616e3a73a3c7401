/* SPDX-License-Identifier: MIT */
/* See doubts.h. */
#include "stores/redlock/quorum/doubts.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <utlist.h>

#include "base/time/clock.h"

#define KEEP_MS 30000 /* after its end, for the requests that were sent before and are still running */

struct hf__doubt {
    hf__doubt *prev, *next;
    hf_id      claim;
    int64_t    until_us;
    bool       in_flight;
};

/* This and the next need the mutex. */
static void drop(hf__server *server, hf__doubt *doubt)
{
    DL_DELETE(server->doubts, doubt);
    free(doubt);
}

static void drop_old(hf__server *server, int64_t now_us)
{
    hf__doubt *doubt, *next;

    DL_FOREACH_SAFE (server->doubts, doubt, next) {
        if (doubt->in_flight || now_us < hf__after_ms(doubt->until_us, KEEP_MS))
            return;
        server->dropped_doubts_until_us = MAX(server->dropped_doubts_until_us, doubt->until_us);
        drop(server, doubt);
    }
}

hf__doubt *hf__doubt_begin(hf__server *server, const hf_id *claim, int64_t until_us)
{
    hf__doubt *doubt = malloc(sizeof *doubt);

    if (doubt == NULL)
        return NULL;
    *doubt = (hf__doubt){.claim = *claim, .until_us = until_us, .in_flight = true};
    pthread_mutex_lock(&server->store->mutex);
    drop_old(server, hf__now_us());
    DL_APPEND(server->doubts, doubt);
    atomic_store(&server->doubts_until_us, MAX(atomic_load(&server->doubts_until_us), until_us));
    pthread_mutex_unlock(&server->store->mutex);
    return doubt;
}

void hf__doubt_end(hf__server *server, hf__doubt *doubt, bool answered)
{
    pthread_mutex_lock(&server->store->mutex);
    doubt->in_flight = false;
    if (answered)
        drop(server, doubt);
    pthread_mutex_unlock(&server->store->mutex);
}

bool hf__doubts_apply(hf__server *server, const hf_id *claim, int64_t sent_us)
{
    bool applies;

    if (sent_us >= atomic_load(&server->doubts_until_us))
        return false;
    pthread_mutex_lock(&server->store->mutex);
    applies = sent_us < server->dropped_doubts_until_us;
    for (const hf__doubt *doubt = server->doubts; doubt != NULL && !applies; doubt = doubt->next)
        applies = sent_us < doubt->until_us && memcmp(&doubt->claim, claim, sizeof *claim) == 0;
    pthread_mutex_unlock(&server->store->mutex);
    return applies;
}

void hf__doubts_free(hf__server *server)
{
    hf__doubt *doubt, *next;

    DL_FOREACH_SAFE (server->doubts, doubt, next)
        free(doubt);
    server->doubts = NULL;
}

/* SPDX-License-Identifier: MIT */
/* The renewal of several claims that replicas must confirm. Each claim gets a request of its own (detach.c), and these
 * share their WAITs. The renewal fails as a whole if one of them does. */
#include <stdlib.h>

#include "base/error.h"
#include "stores/redis/locks/locks.h"

typedef struct renewal {
    hf_request   *whole;
    atomic_size_t pending;
    hf_request    parts[];
} renewal;

static void part_done(hf_request *part)
{
    renewal    *all = part->owner;
    hf_request *whole = all->whole;
    int         status = HF_OK;

    if (atomic_fetch_sub(&all->pending, 1) > 1)
        return;
    for (size_t i = 0; i < whole->renew.count && status == HF_OK; i++)
        if ((status = all->parts[i].status) != HF_OK)
            whole->err = all->parts[i].err;
    free(all);
    whole->status = status;
    whole->done(whole); /* its driver may be reading store_data, which hf__redis_complete() would write */
}

void hf__redis_renew_confirmed(hf__redis *store, hf_request *request)
{
    size_t   count = request->renew.count;
    renewal *all = malloc(sizeof *all + count * sizeof all->parts[0]);

    request->store_data = NULL;
    if (all == NULL) {
        hf__redis_complete(request, hf__fail(&request->err, HF_EEXHAUSTED, "out of memory for renewals"), NULL);
        return;
    }
    all->whole = request;
    atomic_init(&all->pending, count);
    for (size_t i = 0; i < count; i++) {
        all->parts[i] = (hf_request){.verb = HF_VERB_RENEW,
                                     .deadline_us = request->deadline_us,
                                     .claim = request->renew.renewals[i].claim,
                                     .renew.renewals = &request->renew.renewals[i],
                                     .renew.count = 1,
                                     .done = part_done,
                                     .owner = all};
        hf__redis_detach(store, &all->parts[i]);
    }
}

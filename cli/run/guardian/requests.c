/* SPDX-License-Identifier: MIT */
/* See requests.h. */
#include "run/guardian/requests.h"

void requests_add(struct requests *requests, int request)
{
    atomic_store(&requests->places[request], atomic_load(&requests->last) + 1);
    atomic_fetch_add(&requests->last, 1);
}

bool requests_have(const struct requests *requests, int request)
{
    return atomic_load(&requests->places[request]) != 0;
}

/* Returns the earliest request, or 0. One that is added during the search must not overtake another, and so waits. */
static int find_earliest(const struct requests *requests, uint64_t *place)
{
    int earliest = 0;

    *place = atomic_load(&requests->last);
    for (int request = 1; request < GUARDIAN_REQUESTS; request++) {
        uint64_t its_place = atomic_load(&requests->places[request]);
        if (its_place != 0 && its_place <= *place) {
            earliest = request;
            *place = its_place;
        }
    }
    return earliest;
}

void requests_serve(struct requests *requests, void (*serve)(void *context, int request), void *context)
{
    uint64_t place;
    int      request;

    while ((request = find_earliest(requests, &place)) != 0) {
        serve(context, request);
        atomic_compare_exchange_strong(&requests->places[request], &place, 0); /* unless it was repeated meanwhile */
    }
}

/* SPDX-License-Identifier: MIT */
/* See queue.h. */
#include "stores/sql/queue/queue.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/id.h"

hf__place *hf__queue_add(hf__queue *queue)
{
    if (!HF_RESERVE(queue->places, queue->allocated, queue->count + 1))
        return NULL;
    memset(&queue->places[queue->count], 0, sizeof *queue->places);
    return &queue->places[queue->count++];
}

void hf__queue_free(hf__queue *queue)
{
    free(queue->places);
    memset(queue, 0, sizeof *queue);
}

hf__demand hf__place_demand(const hf__place *place)
{
    return (hf__demand){place->kind, place->capacity, place->weight};
}

hf__place *hf__queue_find(const hf__queue *queue, const hf_id *id)
{
    for (size_t i = 0; i < queue->count; i++) {
        if (!queue->places[i].gone && hf__id_equal(&queue->places[i].id, id))
            return &queue->places[i];
    }
    return NULL;
}

int64_t hf__queue_tail(const hf__queue *queue)
{
    return queue->count > 0 ? queue->places[queue->count - 1].ticket : 0;
}

const hf__place *hf__queue_conflict(const hf__queue *queue, const hf_claim *claim)
{
    hf__demand demand = hf__claim_demand(claim);

    for (size_t i = 0; i < queue->count; i++) {
        const hf__place *place = &queue->places[i];
        if (place->gone || hf__id_equal(&place->id, &claim->id))
            continue;
        if (hf__demands_conflict(hf__place_demand(place), demand))
            return place;
    }
    return NULL;
}

/* The head of a queue, either before or after the transaction. */
typedef struct head {
    hf__tally  tally;
    hf__place *last;
} head;

static void head_add(head *to, hf__place *place, int64_t weight)
{
    hf__tally_add(&to->tally, (hf__demand){place->kind, place->capacity, weight});
    to->last = place;
}

/* The live places among the first `count`. */
static head head_of(const hf__queue *queue, size_t count)
{
    head live = {.last = NULL};

    for (size_t i = 0; i < count; i++) {
        if (!queue->places[i].gone)
            head_add(&live, &queue->places[i], queue->places[i].weight);
    }
    return live;
}

int64_t hf__queue_position(const hf__queue *queue, const hf__place *place)
{
    return head_of(queue, (size_t)(place - queue->places) + 1).tally.waiters;
}

bool hf__queue_granted(const hf__queue *queue, const hf__place *place)
{
    return hf__queue_position(queue, place) == 0;
}

bool hf__queue_admits(const hf__queue *queue, const hf_claim *claim, const hf__place *place)
{
    hf__tally all;

    if (place != NULL)
        return hf__queue_granted(queue, place);
    all = head_of(queue, queue->count).tally;
    return hf__tally_add(&all, hf__claim_demand(claim)) == 0;
}

void hf__queue_blockers(const hf__queue *queue, const hf__place *place, hf__place_fn *each, void *arg)
{
    size_t end = place != NULL ? (size_t)(place - queue->places) : queue->count;
    head   ahead = head_of(queue, end);

    if (ahead.tally.waiters > 0) {
        each(arg, ahead.last);
        return;
    }
    for (size_t i = 0; i < end; i++) {
        if (!queue->places[i].gone && !each(arg, &queue->places[i]))
            return;
    }
}

/* Whether a waiter has a new blocker to watch. Merely losing a blocker does not count. `before` and `after` end
 * with its predecessor. */
static bool has_new_blocker(const head *before, const head *after, bool altered)
{
    if (after->tally.waiters > 0)
        return before->last != after->last;
    if (before->tally.waiters > 0) /* the new first waiter; it watched `before->last` alone */
        return after->tally.holders > 1 || before->last != after->last;
    return altered;
}

void hf__queue_to_wake(const hf__queue *queue, hf__place_fn *each, void *arg)
{
    head before = {0}, after = {0};
    bool altered = false;

    for (size_t i = 0; i < queue->count; i++) {
        hf__place *place = &queue->places[i];
        head       was = before, is = after;
        if (!place->fresh)
            head_add(&before, place, place->weight_before);
        if (!place->gone)
            head_add(&after, place, place->weight);
        altered = altered || place->altered;
        if (place->gone || place->fresh)
            continue;
        bool came_in = before.tally.waiters > 0 && after.tally.waiters == 0;
        if ((came_in || (after.tally.waiters > 0 && has_new_blocker(&was, &is, altered))) && !each(arg, place))
            return;
    }
}

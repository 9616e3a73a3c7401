/* SPDX-License-Identifier: MIT */
/* See crowd.h. */
#include "stores/kubernetes/record/crowd.h"

#include <string.h>
#include <sys/param.h>

#include "base/time/clock.h"

#define SHORT_LEASE_MS 20000 /* below this, waiters write so often that fewer fit into the queue */
#define SHORT_QUEUED_MAX 20
#define COUNTED_MAX 48
#define OVERTAKERS_PER_PLACE 4
#define WATCHING 3           /* so many processes at the head of the queue always watch */
#define TURN_MS INT64_C(100) /* a poll comes in time if each process ahead holds the lock for this long */
#define FULL_QUEUE_MS (HF__CROWD_QUEUED_MAX * TURN_MS) /* a longer wait shows that the turns are no shorter */

static bool waits(const hf__record_claim *claim)
{
    return claim->state == HF__CLAIM_LIVE && !claim->held;
}

static bool is_among(const hf_holder *process, const hf_holder *const others[], int64_t count)
{
    for (int64_t i = 0; i < count; i++)
        if (others[i]->pid == process->pid && strcmp(others[i]->host, process->host) == 0)
            return true;
    return false;
}

/* Counts the other processes that wait among the first `end` claims, up to COUNTED_MAX. */
static int64_t count_others(const hf__record *record, size_t end, const hf_holder *self)
{
    const hf_holder *seen[1 + COUNTED_MAX] = {self};
    int64_t          others = 0;

    for (size_t i = 0; i < end && others < COUNTED_MAX; i++)
        if (waits(&record->claims[i]) && !is_among(&record->claims[i].holder, seen, 1 + others))
            seen[++others] = &record->claims[i].holder;
    return others;
}

/* Readers and the waiters for permits may all be granted at once. */
static bool is_granted_next(const hf__record *record, size_t index)
{
    hf__tally tally = {.holders = 0};

    for (size_t i = 0; i < index; i++)
        if (waits(&record->claims[i]))
            hf__tally_add(&tally, hf__record_claim_demand(&record->claims[i]));
    return hf__tally_add(&tally, hf__record_claim_demand(&record->claims[index])) == 0;
}

int64_t hf__crowd_poll_ms(const hf__record *record, const hf__record_claim *own, const hf__moment *at)
{
    size_t  index = (size_t)(own - record->claims);
    int64_t ahead = count_others(record, index, &own->holder);
    bool    is_slow = at->likely_us / HF_US_PER_MS - own->holder.since_ms >= FULL_QUEUE_MS;
    bool    is_far = ahead >= HF__CROWD_QUEUED_MAX || (is_slow && ahead >= WATCHING && !is_granted_next(record, index));

    return is_far ? MIN(ahead * TURN_MS, HF__CROWD_POLL_MAX_MS) : 0;
}

int64_t hf__crowd_outside_ms(const hf__record *record, const hf_holder *waiter, int64_t lease_ms)
{
    int64_t full = lease_ms < SHORT_LEASE_MS ? SHORT_QUEUED_MAX : HF__CROWD_QUEUED_MAX;
    int64_t earlier = 0, later = 0;

    for (size_t i = 0; i < record->count; i++) {
        bool is_later = record->claims[i].holder.since_ms > waiter->since_ms;
        later += waits(&record->claims[i]) && is_later;
        earlier += waits(&record->claims[i]) && !is_later;
    }
    int64_t room = MIN(full + later / OVERTAKERS_PER_PLACE, COUNTED_MAX);
    return earlier == 0 || count_others(record, record->count, waiter) < room ? 0 : HF__CROWD_POLL_MAX_MS;
}

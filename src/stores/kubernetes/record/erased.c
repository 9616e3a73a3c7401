/* SPDX-License-Identifier: MIT */
/* See erased.h. */
#include "stores/kubernetes/record/erased.h"

#include <string.h>
#include <sys/param.h>

static void oust_holders(hf__record *record)
{
    hf__record_settle(record);
    for (size_t i = 0; i < record->count; i++) {
        hf__record_claim *claim = &record->claims[i];
        if (claim->held && claim->state != HF__CLAIM_KEPT)
            claim->state = HF__CLAIM_OUSTED;
        claim->ticket = MAX(claim->ticket, 1); /* a foreign holder has none */
    }
}

/* No write of a client lowers the ticket. */
void hf__erased_update(hf__record *erased, hf__record *last, const hf__record *next)
{
    if (next->ticket < last->ticket) {
        hf__record_finish(erased);
        *erased = (hf__record){.claims = last->claims, .count = last->count};
        last->claims = NULL;
        hf__record_finish(last);
        oust_holders(erased);
    }
    for (size_t i = erased->count; i-- > 0;) {
        const hf__record_claim *back = hf__record_find(next, &erased->claims[i].id);
        if (back != NULL && back->term.expires_us >= erased->claims[i].term.expires_us)
            hf__record_remove(erased, &erased->claims[i]);
    }
}

/* A newcomer that has entered meanwhile keeps its grant. An old copy of the record may have the claim already. */
static bool restore(hf__record *record, const hf__record_claim *holder)
{
    hf__record_claim *older = hf__record_find(record, &holder->id);
    size_t            place = record->count;

    if (older != NULL) {
        older->term = holder->term;
        return true;
    }
    while (place > 0 && !record->claims[place - 1].held)
        place--;
    if (!hf__record_append(record, holder))
        return false;
    memmove(&record->claims[place + 1], &record->claims[place], (record->count - 1 - place) * sizeof *holder);
    record->claims[place] = *holder;
    return true;
}

/* An idle record is deleted rightly, and this client may have missed the releases before that. But a record is not idle
 * while the waiter's own claim lasts. */
int hf__erased_restore(const hf__record *erased, const hf_id *waiter, hf__record *record, const hf__moment *at)
{
    const hf__record_claim *own = hf__record_find(erased, waiter);
    int                     restored = 0;

    if (own == NULL || hf__term_at_most_ms(&own->term, at) == 0)
        return 0;
    for (size_t i = 0; i < erased->count; i++) {
        const hf__record_claim *claim = &erased->claims[i];
        if (claim == own || claim->state != HF__CLAIM_OUSTED || hf__term_at_most_ms(&claim->term, at) == 0)
            continue;
        if (!restore(record, claim))
            return -1;
        restored++;
    }
    hf__record_settle(record);
    return restored;
}

/* SPDX-License-Identifier: MIT */
/* See record.h. */
#include "stores/kubernetes/record/record.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/id.h"
#include "base/time/clock.h"

void hf__record_finish(hf__record *record)
{
    hf__record_remove_mark(record);
    free(record->claims);
    free(record->envelope);
    *record = (hf__record){.count = 0};
}

static void *duplicate(const void *bytes, size_t len, bool *failed)
{
    void *copy = len > 0 ? malloc(len) : NULL;

    *failed = *failed || (len > 0 && copy == NULL);
    return copy != NULL ? memcpy(copy, bytes, len) : NULL;
}

bool hf__record_copy(hf__record *to, const hf__record *from)
{
    bool failed = false;

    hf__record_finish(to);
    *to = *from;
    to->claims = duplicate(from->claims, from->count * sizeof *from->claims, &failed);
    to->mark.result = duplicate(from->mark.result, from->mark.info.result_len, &failed);
    to->envelope = duplicate(from->envelope, from->envelope != NULL ? strlen(from->envelope) + 1 : 0, &failed);
    if (failed)
        hf__record_finish(to);
    return !failed;
}

hf__demand hf__record_claim_demand(const hf__record_claim *claim)
{
    return hf__demand_of(claim->kind, claim->mode, claim->limit, claim->weight);
}

hf__record_claim *hf__record_find(const hf__record *record, const hf_id *id)
{
    for (size_t i = 0; i < record->count; i++)
        if (hf__id_equal(&record->claims[i].id, id))
            return &record->claims[i];
    return NULL;
}

void hf__record_remove(hf__record *record, hf__record_claim *claim)
{
    record->count--;
    memmove(claim, claim + 1, (record->count - (size_t)(claim - record->claims)) * sizeof *claim);
}

bool hf__record_append(hf__record *record, const hf__record_claim *claim)
{
    hf__record_claim *claims = realloc(record->claims, (record->count + 1) * sizeof *claims);

    if (claims == NULL)
        return false;
    record->claims = claims;
    claims[record->count++] = *claim;
    return true;
}

bool hf__record_add_foreign(hf__record *record, const hf_id *id, const hf__term *term, const hf_holder *holder)
{
    hf__record_claim foreign = {.id = *id,
                                .state = HF__CLAIM_FOREIGN,
                                .kind = HF_KIND_MUTEX,
                                .mode = HF_MODE_EXCLUSIVE,
                                .weight = 1,
                                .term = *term,
                                .holder = *holder};

    if (!hf__record_append(record, &foreign))
        return false;
    for (size_t i = record->count - 1; i > 0; i--) {
        record->claims[i] = record->claims[i - 1];
        if (record->claims[i].held && record->claims[i].state == HF__CLAIM_LIVE)
            record->claims[i].state = HF__CLAIM_OUSTED;
    }
    record->claims[0] = foreign;
    return true;
}

const hf__stored_mark *hf__record_mark(const hf__record *record)
{
    return record->has_mark ? &record->mark : NULL;
}

void hf__record_remove_mark(hf__record *record)
{
    free((void *)(uintptr_t)record->mark.result);
    record->mark = (hf__stored_mark){.result = NULL};
    record->has_mark = false;
}

void hf__record_settle(hf__record *record)
{
    hf__tally tally = {.holders = 0};

    for (size_t i = 0; i < record->count; i++) {
        hf__record_claim *claim = &record->claims[i];
        claim->held = claim->state != HF__CLAIM_BROKEN && hf__tally_add(&tally, hf__record_claim_demand(claim)) == 0;
    }
}

bool hf__record_expire(hf__record *record, const hf__moment *at)
{
    size_t before = record->count;
    bool   mark_expired = record->has_mark && hf__term_at_most_ms(&record->mark_term, at) == 0;

    record->count = 0;
    for (size_t i = 0; i < before; i++)
        if (hf__term_at_most_ms(&record->claims[i].term, at) > 0)
            record->claims[record->count++] = record->claims[i];
    if (mark_expired)
        hf__record_remove_mark(record);
    hf__record_settle(record);
    return mark_expired || record->count < before;
}

static bool same_term(const hf__term *a, const hf__term *b)
{
    return a->expires_us == b->expires_us && a->span_ms == b->span_ms;
}

/* A foreign holder gets a new id with each renewal. */
static int64_t first_seen_us(const hf__record_claim *claim, const hf__record *earlier, int64_t now_us)
{
    const hf__record_claim *known = hf__record_find(earlier, &claim->id);

    if (claim->detached)
        return HF_NEVER_US;
    if (known != NULL && (claim->state == HF__CLAIM_FOREIGN || same_term(&known->term, &claim->term)))
        return known->term.seen_us;
    return now_us;
}

void hf__record_start_timers(hf__record *record, const hf__record *earlier, int64_t now_us)
{
    bool mark_is_known = earlier->has_mark && same_term(&earlier->mark_term, &record->mark_term);

    for (size_t i = 0; i < record->count; i++)
        record->claims[i].term.seen_us = first_seen_us(&record->claims[i], earlier, now_us);
    record->mark_term.seen_us = mark_is_known ? earlier->mark_term.seen_us : now_us;
}

hf__standing hf__record_standing(const hf__record *record, const hf__record_claim *own, hf__demand demand,
                                 const hf__moment *at)
{
    hf__standing standing = {.again_ms = HF_LEASE_MAX_MS};
    hf__tally    tally = {.holders = 0};

    for (size_t i = 0; i < record->count && &record->claims[i] != own; i++) {
        const hf__record_claim *ahead = &record->claims[i];
        if (ahead->state == HF__CLAIM_BROKEN)
            continue;
        hf__tally_add(&tally, hf__record_claim_demand(ahead));
        standing.again_ms = MIN(standing.again_ms, hf__term_at_most_ms(&ahead->term, at));
        if (standing.first == NULL)
            standing.first = ahead;
    }
    standing.place = hf__tally_add(&tally, demand);
    return standing;
}

/* SPDX-License-Identifier: MIT */
/* See queue_rule.h. */
#include "stores/shared/queue_rule.h"

#include <inttypes.h>

#include "base/error.h"
#include "base/name.h"

hf__demand hf__demand_of(enum hf_kind kind, enum hf_mode mode, int64_t limit, int64_t weight)
{
    if (mode == HF_MODE_COUNTED)
        return (hf__demand){kind, limit, weight};
    if (mode == HF_MODE_SHARED)
        return (hf__demand){kind, HF__READERS_MAX, 1};
    if (kind == HF_KIND_RW)
        return (hf__demand){kind, HF__READERS_MAX, HF__READERS_MAX};
    return (hf__demand){kind, 1, 1};
}

hf__demand hf__claim_demand(const hf_claim *claim)
{
    return hf__demand_of(claim->kind, claim->mode, claim->limit, claim->weight);
}

int hf__claim_check_weight(const hf_claim *claim, hf_error *err)
{
    hf__demand demand = hf__claim_demand(claim);

    if (demand.weight >= 1 && demand.weight <= demand.capacity)
        return HF_OK;
    return hf__fail(err, HF_EINVALID, "a claim for %" PRId64 " of %" PRId64 " can never be granted", demand.weight,
                    demand.capacity);
}

const char *hf__kind_text(enum hf_kind kind)
{
    return kind == HF_KIND_SEMAPHORE ? "semaphore" : kind == HF_KIND_RW ? "reader/writer lock" : "mutex";
}

void hf__answer_conflict(hf_request *attempt, hf__demand other)
{
    char name[128];

    attempt->verdict.answer = HF_CONFLICTED;
    hf__name_show(attempt->claim->name, attempt->claim->name_len, name, sizeof name);
    if (other.kind == HF_KIND_SEMAPHORE)
        hf__fail(&attempt->err, HF_ECONFLICT, "'%s' is in use as a semaphore with a limit of %" PRId64, name,
                 other.capacity);
    else
        hf__fail(&attempt->err, HF_ECONFLICT, "'%s' is in use as a %s", name, hf__kind_text(other.kind));
}

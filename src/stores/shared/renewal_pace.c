/* SPDX-License-Identifier: MIT */
/* See renewal_pace.h. */
#include "stores/shared/renewal_pace.h"

#include <stdbool.h>
#include <sys/param.h>

#define LIMIT_MIN 32

size_t hf__pace_limit(const hf__pace *pace)
{
    size_t limit = atomic_load(&pace->limit);

    return limit > 0 ? limit : SIZE_MAX;
}

/* The second half must still be renewed in time if each half takes as long as the whole. */
static bool may_halve(const hf__pace_sample *batch)
{
    return batch->answered / 2 >= LIMIT_MIN && batch->took_ms * 7 / 2 < batch->lease_ms;
}

void hf__pace_note(hf__pace *pace, const hf__pace_sample *batch, int64_t timeout_ms)
{
    if (batch->answered + batch->timed_out == 0)
        return;
    int64_t halved_ms = atomic_exchange(&pace->halved_ms, 0);
    int64_t latency_ms = MIN(atomic_load(&pace->latency_ms), batch->took_ms), aim_ms = latency_ms + timeout_ms / 2;
    size_t  fit = (size_t)MIN((int64_t)batch->answered * aim_ms / batch->took_ms, INT32_MAX);
    size_t  limit = atomic_load(&pace->limit);
    int64_t slack_ms = limit > 0 ? timeout_ms / 4 : 0; /* without a limit, the next batch may be twice as large */

    if (batch->timed_out > 0) {
        latency_ms = 0;
        limit = MAX(batch->answered > 0 ? batch->answered / 2 : batch->timed_out / 4, LIMIT_MIN);
    } else if ((halved_ms > 0 && batch->took_ms > halved_ms * 7 / 8) ||
               (limit == LIMIT_MIN && batch->took_ms > aim_ms)) {
        latency_ms = batch->took_ms;
        limit = 2 * limit + 1;
    } else if (batch->took_ms > aim_ms + slack_ms && may_halve(batch)) {
        atomic_store(&pace->halved_ms, batch->took_ms);
        limit = (batch->answered + 1) / 2;
    } else if (limit > 0) {
        limit = MAX(limit, fit);
    }
    atomic_store(&pace->latency_ms, latency_ms);
    atomic_store(&pace->limit, limit);
}

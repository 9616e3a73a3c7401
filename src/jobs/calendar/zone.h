/* SPDX-License-Identifier: MIT */
/* Time zones as values. The C library has only one zone per process, and takes an unknown name for UTC. */
#ifndef HF_BASE_ZONE_H
#define HF_BASE_ZONE_H

#include <holdfast.h>

#include "base/os/zones.h"
#include "jobs/calendar/zone_rule.h"

/* All zero is UTC. */
typedef struct hf__zone {
    unsigned char       *file;                         /* a TZif file, or NULL */
    const unsigned char *times, *type_indexes, *types; /* inside it */
    size_t               count;                        /* of transitions */
    hf__zone_rule        rule;                         /* from the last transition on */
    hf__system_zone     *system;                       /* stands in for all of that, or is NULL */
} hf__zone;

/* NULL or "local" is $TZ, or else the host's zone. Returns HF_OK, HF_EINVALID or HF_EEXHAUSTED. Always finish it. */
[[nodiscard]] int hf__zone_load(hf__zone *zone, const char *name, hf_error *err);
void              hf__zone_finish(hf__zone *zone);

/* The same, but NULL is $CRON_TZ if that is set. Cron then starts the job by that zone. */
[[nodiscard]] int hf__zone_load_for_job(hf__zone *zone, const char *name, hf_error *err);

/* Returns $CRON_TZ, or NULL if it is unset or empty. */
const char *hf__zone_of_cron(void);

/* Whether both were loaded from the same data. A zone of the system equals no other. */
bool hf__zone_equal(const hf__zone *a, const hf__zone *b);

/* Returns what the zone's clock shows at an instant. */
int64_t hf__zone_local_ms(const hf__zone *zone, int64_t utc_ms);

/* Returns the first instant at which the zone's clock shows local_ms or more. */
int64_t hf__zone_utc_ms(const hf__zone *zone, int64_t local_ms);

#endif

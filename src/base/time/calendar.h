/* SPDX-License-Identifier: MIT */
/* A calendar divides time into periods. hf_period in <holdfast.h> gives the rules. */
#ifndef HF_BASE_CALENDAR_H
#define HF_BASE_CALENDAR_H

#include "base/time/zone.h"

typedef struct hf__calendar {
    char     every[16]; /* the same for all spellings of a length */
    int      months;    /* of a month, a quarter or a year; otherwise 0 */
    int64_t  length_ms; /* of the shortest period */
    int64_t  offset_ms;
    hf__zone zone;
} hf__calendar;

typedef struct hf__period {
    char    every[16], label[32];
    int64_t start_ms, end_ms, next_end_ms;
    int64_t boot_ms; /* the wall clock that chose this period, less the steady clock; 0: unknown */
} hf__period;

/* Returns HF_OK, HF_EINVALID or HF_EEXHAUSTED. The caller frees the calendar even after a failure. */
int  hf__calendar_new(hf__calendar **calendar, const char *every, const char *zone, int64_t offset_ms, hf_error *err);
void hf__calendar_free(hf__calendar *calendar);

/* Returns true if the periods follow the zone's clock, and false if they count elapsed time. */
bool hf__calendar_is_local(const hf__calendar *calendar);

/* Returns the period that contains an instant. */
hf__period hf__calendar_period(const hf__calendar *calendar, int64_t utc_ms);

/* Finds the period with this label. Returns false if there is none. */
bool hf__calendar_find(const hf__calendar *calendar, const char *label, hf__period *period);

/* Gives the period of an instant in the calendar of a known period, whose zone and offset are not known. `zone` is the
 * best guess, and may be NULL. If the guess is wrong, a boundary beyond a change of the clock is off by that change,
 * except for the three that `known` has. Returns false if `known` is no period. */
bool hf__calendar_extend(hf__period *period, const hf__period *known, const hf__zone *zone, int64_t utc_ms);

#endif

/* SPDX-License-Identifier: MIT */
/* A calendar divides time into periods. hf_period in <holdfast.h> gives the rules. */
#ifndef HF_BASE_CALENDAR_H
#define HF_BASE_CALENDAR_H

#include "jobs/calendar/period.h"

typedef struct hf__calendar {
    char     every[16]; /* the same for all spellings of a length */
    int      months;    /* of a month, a quarter or a year; otherwise 0 */
    int64_t  length_ms; /* of the shortest period */
    int64_t  offset_ms;
    hf__zone zone;
    bool     zone_is_default; /* it is the host's or the runtime's, so other hosts may have another */
    bool     zone_is_of_cron; /* a length has taken it from $CRON_TZ */
    hf__cron cron;            /* if `every` is HF_CRON_EVERY */
} hf__calendar;

/* Returns HF_OK, HF_EINVALID or HF_EEXHAUSTED. The caller frees the calendar even after a failure. */
[[nodiscard]] int hf__calendar_new(hf__calendar **calendar, const char *every, const char *zone, int64_t offset_ms,
                                   hf_error *err);
void              hf__calendar_free(hf__calendar *calendar);

/* Returns the length_ms of a calendar whose `every` is a length of time, and 0 for any other text. */
int64_t hf__calendar_length_ms(const char *every);

/* For a length of time. Returns true if the periods follow the zone's clock, and false if they count elapsed time. */
bool hf__calendar_is_local(const hf__calendar *calendar);

/* Returns the period that contains an instant. */
hf__period hf__calendar_period(const hf__calendar *calendar, int64_t utc_ms);

/* Finds the period with this label. Returns false if there is none. */
bool hf__calendar_find(const hf__calendar *calendar, const char *label, hf__period *period);

/* Gives the period of an instant in the calendar of a known period, whose zone and offset are not known. `zone` is the
 * best guess, and may be NULL. If the guess is wrong, a boundary beyond a change of the clock is off by that change,
 * except for the three that `known` has. The period of a cron expression brings its own zone. Returns false if `known`
 * is no period. */
bool hf__calendar_extend(hf__period *period, const hf__period *known, const hf__zone *zone, int64_t utc_ms);

#endif

/* SPDX-License-Identifier: MIT */
/* Whether the times of a timetable pair up with a job's periods. enum hf_pairing has the outcomes. */
#ifndef HF_CORE_JOB_PAIRING_H
#define HF_CORE_JOB_PAIRING_H

#include "base/time/period.h"

/* Looks at the periods from due->scheduled_ms on, and fills due->pairing and due->unpaired. `known` is any period of
 * the job. */
void hf__job_pair(const hf__period *known, const hf_timetable *timetable, hf_due *due);

/* How one time of a timetable relates to the job's period that contains it. */
enum hf__time_fit {
    HF__TIME_FITS,    /* it is the period's own time or a retry, so the period's success counts for it */
    HF__TIME_SHIFTED, /* it is the period's first, but the period may have been done before it */
    HF__TIME_SHARES,  /* an earlier time of the timetable has the period, and this one is no retry */
    HF__TIME_UNCLEAR, /* it is a retry, unless its line starts the job with another expression */
};

enum hf__time_fit hf__job_fit_time(const hf__period *known, const hf_timetable *timetable, int64_t at_ms);

/* Whether the timetable has so many times in the period of an instant that they count as retries. */
bool hf__job_has_many_retries(const hf__period *known, const hf_timetable *timetable, int64_t at_ms);

#endif

/* SPDX-License-Identifier: MIT */
/* Whether the times of a timetable pair up with a job's periods. enum hf_pairing has the outcomes. */
#ifndef HF_CORE_JOB_PAIRING_H
#define HF_CORE_JOB_PAIRING_H

#include "base/time/period.h"

/* Looks at the periods from due->scheduled_ms on, and fills due->pairing and due->unpaired. `known` is any period of
 * the job. */
void hf__job_pair(const hf__period *known, const hf_timetable *timetable, hf_due *due);

#endif

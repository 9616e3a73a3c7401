/* SPDX-License-Identifier: MIT */
/* Finds hosts that disagree about a job's cron expression or zone, and so do its work twice. */
#ifndef HF_JOBS_HOSTS_H
#define HF_JOBS_HOSTS_H

#include "jobs/timeline/timeline.h"

/* Looks at the runs since the period before that of a scheduled time. Returns the time of an extra one, or 0.
 * The timeline must have a timetable. */
int64_t hf__job_find_extra_time(const hf__timeline *line, int64_t scheduled_ms);

#endif

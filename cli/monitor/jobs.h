/* SPDX-License-Identifier: MIT */
/* The metrics of jobs (`once --every`). Each job has series of its own, since a sum would hide a missed period. */
#ifndef CLI_MONITOR_JOBS_H
#define CLI_MONITOR_JOBS_H

#include <stdio.h>

#include "common/schedule.h"

struct jobs {
    struct job_sample *all;
    size_t             count;
    struct due_sample *scheduled; /* one for each job of the schedule */
    size_t             scheduled_count;
    bool               exhausted;
};

/* Logs a failure, and then returns false. */
[[nodiscard]] bool jobs_list(struct jobs *jobs, hf_client *client, const struct schedule *schedule);
void               jobs_print(FILE *out, const struct jobs *jobs, const char *store_label);
void               jobs_finish(struct jobs *jobs);

#endif

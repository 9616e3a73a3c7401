/* SPDX-License-Identifier: MIT */
/*
 * The schedule file of `jobs --schedule` and `metrics --schedule`, which says when each job is expected:
 *
 *      STRICT=yes
 *      CRON_TZ=Europe/Berlin
 *      0 3 * * 1-5   2h   nightly/report
 *      @monthly      1d   billing/invoices   since 2026-04-01
 *      0 0/5 * * * ? 4m   sync/prices        tolerate 2
 */
#ifndef CLI_SCHEDULE_H
#define CLI_SCHEDULE_H

#include <holdfast.h>

#define SCHEDULE_SIZE_MAX 1048576 /* bytes */

struct schedule_entry {
    char         *job;
    hf_timetable *timetable;
    bool          borrows_timetable; /* from an earlier entry */
    bool          is_repeated;       /* by a later entry */
    size_t        job_index;         /* the same for all lines of a job; it counts the jobs from 0 */
    char         *times;             /* all that the timetable was made from */
    int64_t       within_ms;
    int           misses; /* how many in a row are tolerated */
    int           line;
};

struct schedule {
    struct schedule_entry *entries;
    size_t                 count, job_count;
};

/* Returns HF_OK, HF_EINVALID or HF_EEXHAUSTED. After a failure, *line is the number of the line that caused it. In
 * each case the caller finishes the schedule. */
[[nodiscard]] int schedule_parse(struct schedule *schedule, const char *bytes, size_t length, int *line, hf_error *err);
void              schedule_finish(struct schedule *schedule);

#endif

/* SPDX-License-Identifier: MIT */
/*
 * Tells from a job's history whether two cron expressions take turns, as two lines of a crontab do. If so, neither has
 * replaced the other. An earlier run of the caller's expression is not enough, because an edit may have been undone.
 *
 * For "0 9 * * *" and "0 17 * * *", and a call at 18:00 for 09:00, the last six runs must show one of these:
 * - A run for that 09:00 has begun before.
 * - The 09:00 before it has run, or has a mark if it is not among the six, and 17:00 has run twice since.
 * - A run of 09:00 lies between the runs for two successive times of 17:00.
 */
#ifndef HF_JOBS_TURNS_H
#define HF_JOBS_TURNS_H

#include "jobs/values/history.h"

/* What the entries have shown so far. It begins as all zero. The times are scheduled times. */
typedef struct hf__job_turns {
    int64_t other_ms; /* of the oldest run of the other expression */
    int64_t own_ms;   /* of a run of the caller's expression before that one, or 0 */
} hf__job_turns;

/* Takes the next older entry. The caller wants one period, and the other expression has run the period `ran`. Returns
 * true as soon as the entries show that the two take turns. */
bool hf__job_turns_add(hf__job_turns *turns, const hf__history_entry *entry, const hf__period *wanted,
                       const hf__period *ran);

/* The other expression may run so often that the entries have not reached the period before the wanted one. Returns
 * true if a success of that period would show that the two take turns. */
bool hf__job_turns_need_mark(const hf__job_turns *turns, const hf__period *wanted, const hf__period *ran);

/* Returns the period before this one, or one that is all zero. */
hf__period hf__job_period_before(const hf__period *period);

#endif

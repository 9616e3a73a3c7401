/* SPDX-License-Identifier: MIT */
/*
 * An edit of a cron expression creates scheduled times in the past, which have no marks. So a late call that has got
 * its period first asks whether a run of another schedule has done that work. It reads the record of the last run, and
 * then that of the last success. If one of them covers the call's time, the mark of that record's period decides.
 * Before that, the call reads the history, because the job may have two expressions at once (jobs/values/turns.h).
 *
 * The first of these cases that applies decides:
 * - The call runs if it names its period, is forced, or comes within a minute of its scheduled time.
 * - It runs if the job's last run already had the new schedule.
 * - It gets the last success if that was for the same scheduled time, and no run has repeated it.
 * - It runs if its expression and that of the last success take turns.
 * - It gets the last success if its time lies before the start of that success, unless it is nearer to the old
 *   expression's next time.
 * - It also does if the time of that success has moved later. The call then records that the store has seen its
 *   expression, so its next time counts even if the old expression is still in use.
 * - Otherwise it runs, because its time may still have been to come at the edit.
 * If the mark of that success was removed, the call runs, but only until the mark would have expired by the call's own
 * `keep`. A call with a length above an hour gets the last success of a cron expression whose time is in its period.
 *
 * Each read is a probe (record.h). All functions run under the mutex.
 */
#ifndef HF_JOBS_EDIT_H
#define HF_JOBS_EDIT_H

#include "core/client/once.h"
#include "jobs/runs/state.h"

/* Chooses the first step, which is HF__PROBE_NONE if the call needs no probe. */
void hf__job_edit_begin(hf__job_acquire *job);

/* Returns the claim for the present step, or NULL if out of memory. */
hf__held_grant *hf__job_edit_probe(const hf__job_acquire *job);

/* Takes the mark that the probe has met, which is all zero if there was none. Returns HF_DONE if the work is done: the
 * handle then has the earlier period, and *mark is the answer. Returns a failure for a zone that differs (zone.h).
 * Otherwise it chooses the next step, and returns HF_OK. */
[[nodiscard]] int hf__job_edit_take(hf__job_acquire *job, hf__mark *mark, hf_error *err);

#endif

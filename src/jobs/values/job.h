/* SPDX-License-Identifier: MIT */
/*
 * The names, notes and times of a job: an hf_once() with `every`. A job needs nothing new from a store.
 *
 *      NAME                                a plain mutex, which keeps runs apart
 *      NAME#holdfast-period-EVERY-LABEL    an ordinary once
 *      #holdfast-job:NAME                  a record of the last run (record.h)
 *      #holdfast-job-done:NAME             a record of the last success
 *      #holdfast-job-expected:NAME         a record of the period in which the job was first expected
 *      #holdfast-job.seen:NAME             a record of the last period that was skipped as a moved time (edit.h)
 *
 * The records of all jobs sort together, so a list of jobs passes over no other marks.
 *
 * An acquire takes the period, then NAME, writes the record, and may confirm the period. No caller waits for a
 * period while it holds NAME. A release frees NAME, then completes or frees the period, and records a success.
 */
#ifndef HF_JOBS_JOB_H
#define HF_JOBS_JOB_H

#include "jobs/calendar/calendar.h"

#define HF_JOB_BEGUN HF_JOB_PREFIX
#define HF_JOB_OUTCOMES HF_JOB_INFIX "-" /* begins the next two, so one scan reads both */
#define HF_JOB_DONE HF_JOB_OUTCOMES "done:"
#define HF_JOB_AWAITED HF_JOB_OUTCOMES "expected:"
#define HF_JOB_SEEN HF_JOB_INFIX ".seen:"
#define HF_JOB_NOTE_SIZE sizeof((hf_holder *)0)->note
#define HF_JOB_RECORD_LEASE_MS 5000 /* a writer that dies blocks the record this long at most */
#define HF_JOB_ON_TIME_MS 60000     /* a call so near to a scheduled time was started for that time */

/* Returns the period of a call that began at begun_ms. A time that is 0 or in the future means now. */
hf__period hf__job_period(const hf__calendar *calendar, int64_t begun_ms);

/* The same from another period of the job, without its zone. Only `every` and the label are right. Returns false if a
 * change of the zone's clock could make it another one. */
bool hf__job_infer_period(hf__period *period, const hf__period *known, int64_t begun_ms);

/* A call that begins this shortly before the end of a period belongs to the next one. */
int64_t hf__job_tolerance_ms(const hf__period *period);

/* Whether a run under another schedule, which began at run_ms for the period `ran`, has done the work of a call for
 * the period `wanted`. One of the two schedules is a cron expression. */
bool hf__job_run_covers(const hf__period *ran, int64_t run_ms, const hf__period *wanted);

/* Whether the wanted time of a cron expression is a later one that has taken the place of the period `ran`. */
bool hf__job_was_moved_later(const hf__period *ran, const hf__period *wanted, const hf__zone *zone);

/* Whether the period `ran` had another zone than this calendar, and the wanted period would be another in that zone. */
bool hf__job_zone_differs(const hf__period *ran, const hf__period *wanted, const hf__calendar *calendar);

/* Whether the period `ran` has this calendar's length, and its label stands for another span of time there. */
bool hf__job_bounds_differ(const hf__period *ran, const hf__calendar *calendar);

/* A period's mark lasts at least this long after it was written, and after the period's end. */
int64_t hf__job_grace_ms(const hf__calendar *calendar, const hf__period *period);

/* The mark of a period that is done lasts at least until this time. */
int64_t hf__job_mark_expiry_ms(const hf__period *period);

/* The record of a period lasts this long, plus its writer's lease. Returns 0 if the period is damaged. */
int64_t hf__job_record_keep_ms(const hf__period *period);

/* Fills job->every and job->cron. */
void hf__job_describe_schedule(hf_job *job, const hf__period *period);

/* These write derived names. A job's name has at most HF_JOB_NAME_MAX bytes. */
void        hf__job_describe_period(hf_period *described, const char *job, const hf__period *period);
const char *hf__job_record_name(char name[HF_NAME_MAX + 1], const char *job, const char *prefix);

/* A record's note holds a period, so that its reader needs no time zone. It also holds the time of writing, by the
 * clock that chose the period; *clock_ms is 0 for a record of 0.3.0 or earlier. For a cron expression, the note has a
 * form that clients up to 0.5 pass over, because they would count its periods as if all had one length. */
void hf__job_note_format(char note[HF_JOB_NOTE_SIZE], const hf__period *period);
bool hf__job_note_parse(hf__period *period, int64_t *clock_ms, const char *note);

/* The note of a success ends with its duration, if that fits. Without one, the second function returns -1, and a reader
 * asks the period's mark. So a run that has lost output leaves its duration out. */
void    hf__job_note_add_duration(char note[HF_JOB_NOTE_SIZE], int64_t took_ms);
int64_t hf__job_note_duration_ms(const char *note);

/* Takes the note of a mark that is done. */
bool hf__has_lost_output(const char *note);

#endif

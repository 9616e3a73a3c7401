/* SPDX-License-Identifier: MIT */
/* The state of a job's handle, which the client's mutex guards. */
#ifndef HF_JOBS_RUNS_STATE_H
#define HF_JOBS_RUNS_STATE_H

#include "core/client/grant_state.h"
#include "core/client/lock.h"
#include "jobs/values/turns.h"

enum hf__probe_step : int {
    HF__PROBE_NONE,
    HF__PROBE_ZONE,   /* precedes the claim on the period; see zone.h */
    HF__PROBE_RECORD, /* this and the next four look for a run under an earlier schedule; see edit.h */
    HF__PROBE_SEEN,
    HF__PROBE_ENTRY,
    HF__PROBE_BEFORE,
    HF__PROBE_PERIOD,
    HF__PROBE_OLD_COUNT, /* this and the next look for a run of an old period; see past.h */
    HF__PROBE_OLD_ENTRY
};

/* The search for a run that has done the work, although the period has no mark. */
typedef struct hf__job_probe {
    enum hf__probe_step step;
    bool                is_first_sight; /* of an expression whose time has moved later */
    bool                of_success;     /* the step concerns the last success, and not the last run */
    bool                is_answered;    /* the acquire goes on after the probe's release */
    hf__period          period;         /* this and the writer are from the record */
    hf_holder           writer;

    int64_t       runs;   /* the number of the job's last run */
    int64_t       number; /* of the run whose entry is read */
    hf__job_turns turns;

    bool   in_other_ring; /* of the history */
    bool   has_gap;       /* a run of the old period may have left the history */
    hf_run latest;        /* of the runs of that period; its writer is above */
} hf__job_probe;

/* What a job adds to an acquire; see period.h. */
typedef struct hf__job_acquire {
    hf_lock               *lock;
    struct hf__job_handle *handle;
    hf__period             period;
    hf__held_grant        *record;     /* being written */
    hf__held_grant        *zone_probe; /* being sent; see zone.h */
    bool                   knows_zone;
    bool                   recorded;
    bool                   must_confirm; /* the period, once the name is granted */
    bool                   restart;      /* the period's grant has ended: undo both claims, and begin again */
    int64_t                end_us;       /* of the period */
    int64_t                undone_us;    /* the period was not done at this time */
    hf_verdict             verdict;      /* that granted the name */
    hf_claim               claim;        /* the confirmation's copy, because a renewal may run beside it */
    int64_t                sent_us;      /* of the confirmation */
    int64_t                called_ms;    /* since 1970 */
    bool                   knows_store_clock;
    int64_t                store_boot_ms; /* the store's time at which hf__now_us() was 0; see skew.h */
    hf__job_probe          probe;
} hf__job_acquire;

typedef struct hf__job_handle {
    hf__calendar   *calendar;
    int64_t         begun_ms;     /* as in hf_once_options */
    hf__period      named;        /* by hf_once_options.period; otherwise all zero */
    hf__period      period;       /* of the last acquire that occupied the handle */
    int64_t         forgotten_ms; /* the start of the last period whose mark this handle has removed */
    hf__held_grant *entry;        /* in the job's history, of the acquire or grant that occupies the handle */
    hf__job_acquire acquire;      /* that occupies the handle */

    hf__beside      beside; /* of that acquire, or of the completion that keeps the handle occupied */
    hf__held_grant *beside_records[2];
} hf__job_handle;

/* Returns NULL if the handle is not a job's. */
static inline hf__job_handle *hf__job_handle_of(const hf_lock *lock)
{
    return lock->extension_state;
}

/* Returns the period to which an acquire belongs if it begins now. */
static inline hf__period hf__job_current_period(const hf__job_handle *handle)
{
    return handle->named.label[0] != '\0' ? handle->named : hf__job_period(handle->calendar, handle->begun_ms);
}

#endif

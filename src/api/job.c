/* SPDX-License-Identifier: MIT */
/* The functions that only a job's handle has: hf_once_period(), hf_once_set_exit() and hf_once_expect(). */
#include <string.h>

#include "api/handle.h"
#include "base/error.h"
#include "core/client/client.h"
#include "jobs/reports/state.h"
#include "jobs/runs/entry.h"
#include "jobs/runs/state.h"

int hf_once_period(hf_lock *lock, hf_period *period)
{
    hf__period found;
    int        status = hf__lock_check(lock, NULL);

    if (status != HF_OK)
        return status;
    if (lock->extension == NULL || period == NULL)
        return HF_EINVALID;
    hf__client_lock(lock->client);
    found = hf__job_handle_of(lock)->period;
    hf__client_unlock(lock->client);
    if (found.label[0] == '\0')
        found = hf__job_current_period(hf__job_handle_of(lock));
    hf__job_describe_period(period, lock->name, &found);
    return HF_OK;
}

int hf_once_set_exit(hf_lock *lock, int code, int signal_number)
{
    int status = hf__lock_check(lock, NULL);

    if (status != HF_OK)
        return status;
    if (lock->extension == NULL || code < 0 || code > UINT8_MAX || signal_number < 0 || signal_number > UINT8_MAX)
        return HF_EINVALID;
    hf__client_lock(lock->client);
    if (hf__job_handle_of(lock)->entry != NULL) {
        hf_run *run = hf__job_entry_run(hf__job_handle_of(lock)->entry);
        run->exit_code = signal_number == 0 ? code : -1;
        run->signal_number = signal_number;
    }
    hf__client_unlock(lock->client);
    return HF_OK;
}

/* Unlike the records of a run, this one must report its failure. So it is written through a handle. */
static int write_expected(const hf_lock *job, const hf__period *period, hf_error *err)
{
    char     name[HF_NAME_MAX + 1], note[HF_JOB_NOTE_SIZE];
    hf_lock *record;
    int      status;

    hf__job_note_format(note, period);
    status = hf_once(&record, job->client, hf__job_record_name(name, job->name, HF_JOB_AWAITED),
                     HF_ONCE_OPTIONS(.keep_ms = HF_LEASE_MIN_MS),
                     HF_OPTIONS(.note = note, .lease_ms = HF_JOB_RECORD_LEASE_MS, .derived = 1), err);
    if (status != HF_OK)
        return status;
    record->terms = (hf_once_terms){.keep_ms = hf__job_record_keep_ms(period), .counted = true};
    status = hf_acquire(record, INT64_C(2) * HF_JOB_RECORD_LEASE_MS, NULL, err);
    hf_free(record);
    return status;
}

/* A repeated call keeps the period of the first, unless the job has since run with periods of another length. */
static bool is_still_expected(hf__series *s, const char *job, const hf__period *period, hf__job_record *earlier)
{
    hf__job_record begun;

    if (!hf__series_record(s, job, HF_JOB_AWAITED, earlier) || strcmp(earlier->period.every, period->every) != 0)
        return false;
    return !hf__series_record(s, job, HF_JOB_BEGUN, &begun) || hf__job_awaits_change(earlier, &begun) ||
           strcmp(begun.period.every, period->every) == 0;
}

int hf_once_expect(hf_lock *lock, hf_error *err)
{
    hf__series     s;
    hf__job_record earlier;
    hf__period     period;
    int            status = hf__lock_check(lock, err);

    if (status != HF_OK)
        return status;
    if (lock->extension == NULL)
        return hf__fail(err, HF_EINVALID, "only a periodic job can be expected; give `every`");
    s = (hf__series){.client = lock->client};
    period = hf__job_current_period(hf__job_handle_of(lock));
    if (is_still_expected(&s, lock->name, &period, &earlier))
        period = hf__job_period(hf__job_handle_of(lock)->calendar, (earlier.times.start_ms + earlier.times.end_ms) / 2);
    return s.status == HF_OK ? write_expected(lock, &period, err) : hf__series_end(&s, err);
}

/* SPDX-License-Identifier: MIT */
/* The public functions that list jobs, their runs and their gaps, and that check whether a job is late. */
#include <string.h>

#include "api/admin.h"
#include "base/error.h"
#include "jobs/reports/due.h"
#include "jobs/reports/gaps.h"
#include "jobs/reports/list.h"
#include "jobs/timeline/history.h"

int hf_list_jobs(hf_client *client, const char *name, hf_job_fn *each, void *arg, hf_error *err)
{
    int status;

    if (client == NULL || each == NULL)
        return hf__fail(err, HF_EINVALID, "hf_list_jobs needs a client and a function to call");
    status = hf__target_check(client, name, err);
    return status == HF_OK ? hf__job_list(client, name, each, arg, err) : status;
}

int hf_list_runs(hf_client *client, const char *name, hf_run_fn *each, void *arg, hf_error *err)
{
    int status;

    if (client == NULL || name == NULL || each == NULL)
        return hf__fail(err, HF_EINVALID, "hf_list_runs needs a client, a name and a function to call");
    status = hf__target_check(client, name, err);
    return status == HF_OK ? hf__job_history(client, name, each, arg, err) : status;
}

int hf_list_gaps(hf_client *client, const char *name, const hf_timetable *timetable, hf_gap_fn *each, void *arg,
                 hf_error *err)
{
    int status;

    if (client == NULL || name == NULL || each == NULL)
        return hf__fail(err, HF_EINVALID, "hf_list_gaps needs a client, a name and a function to call");
    status = hf__target_check(client, name, err);
    return status == HF_OK ? hf__job_gaps(client, name, timetable, each, arg, err) : status;
}

int hf_check_job(hf_client *client, const char *name, const hf_timetable *timetable, int64_t within_ms, hf_due *due,
                 hf_error *err)
{
    return hf_check_job_tolerating(client, name, timetable, within_ms, 0, due, err);
}

int hf_check_job_tolerating(hf_client *client, const char *name, const hf_timetable *timetable, int64_t within_ms,
                            int misses, hf_due *due, hf_error *err)
{
    hf_due found;
    int    status;

    if (client == NULL || name == NULL || timetable == NULL || within_ms < 0)
        return hf__fail(err, HF_EINVALID, "hf_check_job needs a client, a name, a timetable and 0 ms or more");
    if (misses < 0 || misses > HF_MISSES_MAX)
        return hf__fail(err, HF_EINVALID, "a check tolerates 0 to %d misses, not %d", HF_MISSES_MAX, misses);
    if (due == NULL || due->size < sizeof due->size)
        return hf__fail(err, HF_EINVALID, "hf_check_job needs an hf_due whose size is set");
    found.size = due->size;
    if ((status = hf__target_check(client, name, err)) != HF_OK ||
        (status = hf__job_check(client, name, timetable, within_ms, misses, &found, err)) != HF_OK)
        return status;
    found.size = due->size;
    memcpy(due, &found, found.size < sizeof found ? found.size : sizeof found);
    return HF_OK;
}

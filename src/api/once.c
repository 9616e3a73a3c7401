/* SPDX-License-Identifier: MIT */
/* Work that is done once: hf_once(), hf_complete(), hf_result() and hf_once_period(). */
#include <stdio.h>
#include <string.h>

#include "api/handle.h"
#include "base/error.h"
#include "base/name.h"
#include "base/options.h"
#include "base/sha256.h"
#include "base/time/clock.h"
#include "core/client/client.h"
#include "core/client/lock.h"
#include "core/client/once.h"
#include "core/drivers/worker.h"
#include "core/machines/release.h"
#include "core/values/job.h"

static int fail_label(const hf_lock *lock, const char *shown, hf_error *err)
{
    bool is_cron = hf__every_is_cron(lock->calendar->every);

    return hf__fail(err, HF_EINVALID, "\"%s\" is not the label of a period of this job; the current one is %s%s", shown,
                    hf__job_period(lock->calendar, 0).label,
                    is_cron ? "; give a scheduled time, and add an offset such as +02:00 if the clock shows it twice"
                            : "");
}

static int name_period(hf_lock *lock, const char *label, hf_error *err)
{
    char shown[60];

    hf__name_show(label, strlen(label), shown, sizeof shown);
    if (!hf__calendar_find(lock->calendar, label, &lock->named))
        return fail_label(lock, shown, err);
    if (lock->named.start_ms - hf__wall_us() / HF_US_PER_MS > HF_LEASE_MAX_MS)
        return hf__fail(err, HF_EINVALID, "the period %s begins in more than 366 days; the current one is %s", shown,
                        hf__job_period(lock->calendar, 0).label);
    return HF_OK;
}

static int set_calendar(hf_lock *lock, const hf_once_options *once, hf_error *err)
{
    int status;

    if (once->every == NULL && once->period != NULL)
        return hf__fail(err, HF_EINVALID, "the label of a period needs its length; give `every` too");
    if (once->every == NULL && (once->zone != NULL || once->offset_ms != 0))
        return hf__fail(err, HF_EINVALID, "a time zone or an offset needs a period; give `every` too");
    if (once->begun_ms < 0 || (once->begun_ms > 0 && once->every == NULL))
        return hf__fail(err, HF_EINVALID, "begun_ms is a time since 1970, and needs `every`");
    if (once->every == NULL)
        return HF_OK;
    if (lock->name_len > HF_JOB_NAME_MAX)
        return hf__fail(err, HF_EINVALID, "a name with a period has at most %d bytes, this one has %zu",
                        HF_JOB_NAME_MAX, lock->name_len);
    lock->begun_ms = once->begun_ms;
    status = hf__calendar_new(&lock->calendar, once->every, once->zone, once->offset_ms, err);
    return status == HF_OK && once->period != NULL ? name_period(lock, once->period, err) : status;
}

static int apply_options(hf_lock *lock, const hf_once_options *given, hf_error *err)
{
    hf_once_options once;
    hf_once_terms   terms = {0};
    int             status = hf__options_copy(&once, sizeof once, given, "the options of hf_once", err);

    if (status != HF_OK || (status = set_calendar(lock, &once, err)) != HF_OK)
        return status;
    if (once.request == NULL && once.request_len > 0)
        return hf__fail(err, HF_EINVALID, "request_len is %zu, but the request is NULL", once.request_len);
    if (once.request != NULL && once.request_sha256 != NULL)
        return hf__fail(err, HF_EINVALID, "give either request or request_sha256, but not both");
    if (once.keep_ms == 0 && once.every == NULL)
        return hf__fail(err, HF_EINVALID,
                        "once needs `keep` or `every`; give `keep` for how long the work stays done (at most 366 "
                        "days), or `every` for a job that is due in each period");
    terms.keep_ms = once.keep_ms;
    terms.tries = once.tries;
    terms.counted = once.tries > 0 || once.request != NULL || once.request_sha256 != NULL;
    if (once.request_sha256 != NULL)
        memcpy(terms.digest, once.request_sha256, HF_SHA256_SIZE);
    if (once.request != NULL)
        hf__sha256(once.request, once.request_len > 0 ? once.request_len : strlen(once.request), terms.digest);
    return hf__lock_set_once(lock, &terms, err);
}

int hf_once(hf_lock **lock, hf_client *client, const char *name, const hf_once_options *once, const hf_options *options,
            hf_error *err)
{
    int status = hf_mutex(lock, client, name, options, err);

    if (status != HF_OK)
        return status;
    status = apply_options(*lock, once, err);
    if (status != HF_OK) {
        hf_free(*lock);
        *lock = NULL;
    }
    return status;
}

static int copy_result(hf__result **copy, const hf_lock *lock, const void *result, size_t len, hf_error *err)
{
    int status = hf__lock_check(lock, err);

    if (status != HF_OK)
        return status;
    if (!lock->once)
        return hf__fail(err, HF_EINVALID, "only a handle of hf_once can be completed; use hf_release");
    if (len > HF_RESULT_MAX)
        return hf__fail(err, HF_EINVALID, "a result has at most %d bytes, this one has %zu", HF_RESULT_MAX, len);
    if (result == NULL && len > 0)
        return hf__fail(err, HF_EINVALID, "result_len is %zu, but the result is NULL", len);
    *copy = hf__result_new(result, len);
    return *copy != NULL ? HF_OK : hf__fail(err, HF_EEXHAUSTED, "out of memory for a result");
}

int hf_complete_with_note(hf_lock *lock, const void *result, size_t result_len, const char *note, hf_error *err)
{
    hf__result *copy = NULL;
    int         status = copy_result(&copy, lock, result, result_len, err);

    if (copy != NULL && note != NULL)
        snprintf(copy->note, sizeof copy->note, "%s", note);
    return status == HF_OK ? hf__complete(lock, copy, err) : status;
}

int hf_complete(hf_lock *lock, const void *result, size_t result_len, hf_error *err)
{
    return hf_complete_with_note(lock, result, result_len, NULL, err);
}

int hf_complete_start(hf_lock *lock, const void *result, size_t result_len, hf_done_fn *done, void *arg)
{
    hf__result *copy = NULL;
    int         status = done != NULL ? copy_result(&copy, lock, result, result_len, NULL) : HF_EINVALID;

    return status == HF_OK ? hf__worker_release(lock, copy, done, arg) : status;
}

int64_t hf_result(hf_lock *lock, void *buffer, size_t size)
{
    int64_t len;
    int     status = hf__lock_check(lock, NULL);

    if (status != HF_OK)
        return status;
    if (!lock->once || (buffer == NULL && size > 0))
        return HF_EINVALID;
    hf__client_lock(lock->client);
    len = lock->result != NULL ? (int64_t)lock->result->len : HF_EINVALID;
    if (len > 0 && size > 0)
        memcpy(buffer, lock->result->bytes, (size_t)len < size ? (size_t)len : size);
    hf__client_unlock(lock->client);
    return len;
}

int hf_once_period(hf_lock *lock, hf_period *period)
{
    hf__period found;
    int        status = hf__lock_check(lock, NULL);

    if (status != HF_OK)
        return status;
    if (lock->calendar == NULL || period == NULL)
        return HF_EINVALID;
    hf__client_lock(lock->client);
    found = lock->period;
    hf__client_unlock(lock->client);
    if (found.label[0] == '\0')
        found = hf__lock_period(lock);
    hf__job_describe_period(period, lock->name, &found);
    return HF_OK;
}

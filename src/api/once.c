/* SPDX-License-Identifier: MIT */
/* Work that is done once: hf_once(), hf_complete() and hf_result(). */
#include <stdio.h>
#include <string.h>

#include "api/handle.h"
#include "base/error.h"
#include "base/options.h"
#include "base/sha256.h"
#include "core/client/client.h"
#include "core/client/lock.h"
#include "core/client/once.h"
#include "core/drivers/worker.h"
#include "core/machines/release.h"
#include "jobs/runs/handle.h"

static int apply_options(hf_lock *lock, const hf_once_options *given, hf_error *err)
{
    hf_once_options once;
    hf_once_terms   terms = {0};
    int             status = hf__options_copy(&once, sizeof once, given, "the options of hf_once", err);

    if (status != HF_OK || (status = hf__job_apply_options(lock, &once, err)) != HF_OK)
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

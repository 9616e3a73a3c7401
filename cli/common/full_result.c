/* SPDX-License-Identifier: MIT */
/* See full_result.h. */
#include "common/full_result.h"

#include <sys/param.h>

#include "common/companion.h"
#include "common/mark.h"

#define MARGIN_MS (3 * INT64_C(86400000)) /* covers the grace of a period */

void full_result_mark_whole(hf_client *client, const char *name, int64_t pid, int64_t keep_ms)
{
    char     companion[HF_NAME_MAX + 1];
    hf_lock *lock = NULL;

    companion_name(name, COMPANION_WHOLE, pid, companion);
    keep_ms = MIN(MIN(keep_ms, HF_LEASE_MAX_MS) + MARGIN_MS, HF_LEASE_MAX_MS);
    if (hf_once(&lock, client, companion, HF_ONCE_OPTIONS(.keep_ms = keep_ms), HF_OPTIONS(.derived = 1), NULL) ==
            HF_OK &&
        hf_acquire(lock, HF_NOWAIT, NULL, NULL) == HF_OK)
        hf_complete(lock, NULL, 0, NULL);
    hf_free(lock);
}

int full_result_forget(hf_client *client, const char *name, int64_t pid, hf_error *err)
{
    char companion[HF_NAME_MAX + 1];

    return mark_forget(client, companion_name(name, COMPANION_WHOLE, pid, companion), HF_NOWAIT, err);
}

static bool copy_done(const hf_mark *mark, void *done)
{
    *(bool *)done = mark->done;
    return false;
}

int full_result_is_whole(hf_client *client, const char *name, int64_t pid, bool *is_whole, hf_error *err)
{
    char companion[HF_NAME_MAX + 1];

    *is_whole = false;
    companion_name(name, COMPANION_WHOLE, pid, companion);
    return hf_list_marks(client, companion, copy_done, is_whole, err);
}

/* SPDX-License-Identifier: MIT */
/* Removes a mark by its name. */
#ifndef CLI_MARK_H
#define CLI_MARK_H

#include <holdfast.h>

/* Returns the status of hf_forget(). The handle writes no mark, so its keep_ms does not matter. */
[[nodiscard]] static inline int mark_forget(hf_client *client, const char *name, int64_t wait_ms, hf_error *err)
{
    hf_lock *work = NULL;
    int      status =
        hf_once(&work, client, name, HF_ONCE_OPTIONS(.keep_ms = HF_LEASE_MIN_MS), HF_OPTIONS(.derived = 1), err);

    if (status == HF_OK)
        status = hf_forget(work, wait_ms, err);
    hf_free(work);
    return status;
}

#endif

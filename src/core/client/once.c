/* SPDX-License-Identifier: MIT */
/* Copying results and marks, and explaining a mark to the caller. */
#include "core/client/once.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/name.h"
#include "core/client/lock.h"
#include "core/values/holder.h"

hf__result *hf__result_new(const void *bytes, size_t len)
{
    hf__result *result = malloc(sizeof *result + len);

    if (result == NULL)
        return NULL;
    result->note[0] = '\0';
    result->len = len;
    if (len > 0)
        memcpy(result->bytes, bytes, len);
    return result;
}

hf__once *hf__once_new(const hf_once_terms *terms, const char *note)
{
    hf__once *once = calloc(1, sizeof *once);

    if (once == NULL)
        return NULL;
    once->terms = *terms;
    memcpy(once->note, note, strnlen(note, sizeof once->note - 1));
    return once;
}

void hf__once_free(hf__once *once)
{
    if (once == NULL)
        return;
    free(once->result);
    free(once->state);
    free(once);
}

void hf__once_fill_release(const hf__once *once, hf_request *release)
{
    if (once == NULL)
        return;
    if (once->result == NULL) {
        if (once->terms.counted) {
            release->release.try_end = once->entered ? HF_TRY_FAILED : HF_TRY_UNUSED;
            release->release.note = once->last_note;
        }
        return;
    }
    release->release.complete = true;
    release->release.result = once->result->bytes;
    release->release.result_len = once->result->len;
    release->release.note = once->result->note[0] != '\0' ? once->result->note : NULL;
    release->release.keep_ms = 0; /* the mark keeps other callers out */
}

void hf__mark_copy(hf__mark *copy, const hf_once_terms *terms, const hf_mark *mark, const unsigned char *digest,
                   const void *result)
{
    if (memcmp(digest, terms->digest, HF_DIGEST_SIZE) != 0)
        copy->status = HF_MISMATCH;
    else
        copy->status = mark->done ? HF_DONE : HF_GAVE_UP;
    copy->done = mark->done;
    copy->tries = mark->tries;
    copy->holder = mark->holder;
    free(copy->result);
    copy->result = hf__result_new(result, copy->status == HF_DONE ? mark->result_len : 0);
}

static void explain(const hf__mark *mark, const hf_lock *lock, const char *label, hf_error *err)
{
    char name[HF_SHOWN_NAME], holder[HF_SHOWN_HOLDER], period[48] = "";

    hf__name_show(lock->name, lock->name_len, name, sizeof name);
    hf__holder_show(&mark->holder, "at", holder);
    if (label != NULL)
        snprintf(period, sizeof period, " for %s", label);
    if (mark->status == HF_DONE)
        hf__fail(err, HF_DONE, "\"%s\" was done%s by %s", name, period, holder);
    else if (mark->status == HF_MISMATCH)
        hf__fail(err, HF_MISMATCH, "\"%s\" was used for another request by %s; give each request its own name", name,
                 holder);
    else
        hf__fail(err, HF_GAVE_UP,
                 "\"%s\" was given up%s after %" PRId64
                 " failed %s by %s; to try again, remove the mark (holdfast forget, hf_forget)",
                 name, period, mark->tries, mark->tries == 1 ? "try" : "tries, the last", holder);
    err->holder = mark->holder;
}

int hf__mark_report(hf__mark *mark, hf_lock *lock, const char *period, hf_error *err)
{
    if (mark->result == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for a result");
    if (mark->status == HF_DONE) {
        free(lock->result);
        lock->result = mark->result;
        mark->result = NULL;
    }
    explain(mark, lock, period, err);
    return mark->status;
}

/* SPDX-License-Identifier: MIT */
/* See mark_rule.h. */
#include "stores/shared/mark_rule.h"

#include <string.h>

#include "base/id.h"
#include "base/request.h"

bool hf__mark_written_by(const hf__stored_mark *mark, const hf_claim *claim)
{
    return mark != NULL && hf__id_equal(&mark->claim, &claim->id);
}

int64_t hf__mark_tries_with(const hf__stored_mark *mark, const hf_claim *claim)
{
    if (mark == NULL)
        return 1;
    return mark->info.tries + (mark->info.tries < INT64_MAX && !hf__mark_written_by(mark, claim));
}

bool hf__mark_refuses(const hf__stored_mark *mark, const hf_claim *claim, bool would_hold)
{
    const hf_once_terms *once = claim->once;

    if (once == NULL || mark == NULL)
        return false;
    if (mark->info.done || memcmp(mark->digest, once->digest, HF_DIGEST_SIZE) != 0)
        return true;
    return would_hold && once->tries > 0 && hf__mark_tries_with(mark, claim) > once->tries;
}

void hf__answer_marked(hf_request *attempt, const hf__stored_mark *mark)
{
    hf_mark info = mark->info;

    info.name = attempt->claim->name;
    info.name_len = attempt->claim->name_len;
    attempt->attempt.marked(attempt, &info, mark->digest, mark->result);
    attempt->verdict = (hf_verdict){.answer = HF_MARKED, .holder = info.holder};
}

bool hf__mark_must_count(const hf__stored_mark *mark, const hf_claim *claim)
{
    return claim->once != NULL && claim->once->counted && !hf__mark_written_by(mark, claim) &&
           !hf__mark_refuses(mark, claim, true);
}

int64_t hf__mark_lifetime_ms(const hf_request *request)
{
    return request->claim->once->keep_ms + (request->verb == HF_VERB_ATTEMPT ? request->claim->lease_ms : 0);
}

const void *hf__mark_padding(void)
{
    static const char padding[HF_TRIES_SHOWN_MAX] = "";

    return padding;
}

size_t hf__mark_bound(const hf_claim *claim)
{
    return claim->once->tries <= HF_TRIES_SHOWN_MAX ? (size_t)claim->once->tries : 0;
}

const void *hf__mark_result(const hf_request *request)
{
    return hf__request_completes(request) && request->release.result_len > 0 ? request->release.result
                                                                             : hf__mark_padding();
}

size_t hf__mark_result_len(const hf_request *request)
{
    return hf__request_completes(request) ? request->release.result_len : hf__mark_bound(request->claim);
}

bool hf__mark_done_by(const hf__stored_mark *mark, const hf_claim *claim)
{
    return hf__mark_written_by(mark, claim) && mark->info.done;
}

int64_t hf__mark_tries_after(const hf__stored_mark *mark, const hf_request *release, bool holds)
{
    bool failed = release->release.try_end == HF_TRY_FAILED;

    if (mark == NULL) /* the try was not counted, or has outlasted its mark */
        return failed && holds ? 1 : HF__MARK_UNCHANGED;
    if (mark->info.done || !hf__mark_written_by(mark, release->claim))
        return HF__MARK_UNCHANGED;
    return failed || mark->info.tries == 0 ? mark->info.tries : mark->info.tries - 1;
}

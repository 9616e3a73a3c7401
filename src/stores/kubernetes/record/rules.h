/* SPDX-License-Identifier: MIT */
/*
 * The requests of <holdfast/store.h> as changes to a record. Pure computation: a rule may run several times for one
 * request, each time on another version, and only its last answer counts.
 */
#ifndef HF_RECORD_RULES_H
#define HF_RECORD_RULES_H

#include "stores/kubernetes/record/record.h"

typedef struct hf__change {
    const hf_store_env *env;
    hf_request         *request;
    hf_renewal         *renewal; /* one of the request's, or NULL */

    hf__record record; /* without what has expired */
    hf__moment at;
    bool       write; /* the answer is valid only once the record is stored. Initially: whether something has expired */

    /* An earlier write of this request may have been stored, too many versions ago to tell. */
    bool may_be_done;

    unsigned races; /* that this request has lost so far */

    /* For an attempt; see crowd.h. */
    int64_t since_ms; /* when the claim began to wait, by at.likely_us; 0: now. A refusal that polls sets it */
    bool    polls;    /* the refused claim should not watch */
} hf__change;

/* Applies the request, fills its verdict or the renewal's answer, and returns its status. With HF_MARKED, the caller
 * still has to pass the record's mark to the core. */
[[nodiscard]] int hf__change_apply(hf__change *change);

#endif

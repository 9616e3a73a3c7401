/* SPDX-License-Identifier: MIT */
/* The note that a store keeps with a claim. */
#ifndef HF_STORES_COMMON_NOTE_H
#define HF_STORES_COMMON_NOTE_H

#include <stdio.h>

#include <holdfast/store.h>

#include "base/request.h"

/* The claim's own, or else its client's. Never NULL. */
static inline const char *hf__claim_note(const hf_claim *claim, const hf_store_env *env)
{
    const char *note = claim->note != NULL ? claim->note : env->note;

    return note != NULL ? note : "";
}

/* For the holder of a mark, if the release has a note of its own. */
static inline void hf__replace_note(hf_holder *holder, const hf_request *request)
{
    if (hf__request_note(request) != NULL)
        snprintf(holder->note, sizeof holder->note, "%s", hf__request_note(request));
}

#endif

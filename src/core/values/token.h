/* SPDX-License-Identifier: MIT */
/*
 * The text of a token: "hf1-", then in base64url the fields of a detached claim and a checksum. It says nothing about
 * the store. The checksum detects damage, not forgery: a client of the store can break any lock anyway.
 */
#ifndef HF_CORE_TOKEN_H
#define HF_CORE_TOKEN_H

#include <holdfast/store.h>

#include "core/values/stamp.h"

/* A parsed token. The claim points into it, so it must not be copied. */
typedef struct hf__token {
    hf_claim      claim;
    hf__issue     issue;
    int64_t       not_after_us; /* as in hf__held_grant */
    hf_once_terms terms;
    char          note[sizeof((hf_holder *)0)->note];
    char          name[HF_NAME_MAX + 1];
} hf__token;

void hf__token_format(char text[HF_TOKEN_SIZE], const hf_claim *claim, hf__issue issue, int64_t not_after_us);

/* Ignores white space around the text. Returns HF_OK or HF_EINVALID. The caller checks the ranges of the numbers. */
[[nodiscard]] int hf__token_parse(hf__token *token, const char *text, hf_error *err);

#endif

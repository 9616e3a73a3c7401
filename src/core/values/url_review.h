/* SPDX-License-Identifier: MIT */
/* What hf_check() says about the URL itself. The URL is gone after hf_open(), so the findings are made then. */
#ifndef HF_CORE_URL_REVIEW_H
#define HF_CORE_URL_REVIEW_H

#include <holdfast/store.h>

#define HF__URL_FINDINGS_MAX 3 /* one for each topic */

typedef struct hf__url_review {
    hf_finding findings[HF__URL_FINDINGS_MAX];
    size_t     count;
} hf__url_review;

/* *review must be zeroed. The URL must be that of a built-in store. */
void hf__url_review_make(hf__url_review *review, const hf_url *url);

#endif

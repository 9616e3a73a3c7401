/* SPDX-License-Identifier: MIT */
/* A series of administrative requests, each with its own timeout. After the first failure, the others are not sent. */
#ifndef HF_CORE_SERIES_H
#define HF_CORE_SERIES_H

#include <holdfast/store.h>

typedef struct hf__series {
    hf_client *client;
    int64_t    removed;
    int        status;
    hf_error   err;
} hf__series;

bool              hf__series_run(hf__series *s, hf_request *request);
[[nodiscard]] int hf__series_end(const hf__series *s, hf_error *err);

/* An account may be limited to some names, as by resourceNames on Kubernetes. The others then count as absent. */
void hf__series_ignore_refusal(hf__series *s);

/* These return all zero if the name has no mark, or is free. The mark has its bound of tries (contract 33). */
hf_mark  hf__series_mark(hf__series *s, const char *name);
hf_entry hf__series_holder(hf__series *s, const char *name);

/* The work is then given up, unless its last try is still running. */
static inline bool hf__mark_has_no_try_left(const hf_mark *mark)
{
    return !mark->done && mark->result_len > 0 && mark->tries >= (int64_t)mark->result_len;
}

#endif

/* SPDX-License-Identifier: MIT */
/* The arguments of one hf_transact(). */
#ifndef HF_TRANSACTION_PLAN_H
#define HF_TRANSACTION_PLAN_H

#include "transaction/dialects/scope.h"

typedef struct hf__plan {
    hf_client         *client;
    const char *const *names;
    size_t             count;
    hf__wait          *wait; /* one limit for all waits of the call */
    hf_work_fn        *work;
    void              *arg;
    hf_outcome        *outcome; /* may be NULL */
    hf__session       *session;

    /* hf__plan_complete() sets these. */
    hf_tx_options            options;
    const hf__scope_dialect *dialect;
    hf__key_mark             mark;
    int64_t                  begun_ms; /* since 1970, so that a retry stays in its period */
} hf__plan;

/* Checks the arguments. Returns HF_OK or HF_EINVALID. */
[[nodiscard]] int hf__plan_complete(hf__plan *plan, const hf_tx_options *options);

/* Returns the plan for one period of its job. It refers to `period`. */
hf__plan hf__plan_for_period(const hf__plan *plan, const hf_period *period);

/* Whether the database is sure to have kept the mark of a period whose work was done at done_ms. */
bool hf__plan_needs_mark(const hf__plan *plan, const hf_period *period, int64_t done_ms);

#endif

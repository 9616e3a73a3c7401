/* SPDX-License-Identifier: MIT */
#ifndef SETTLEMENT_SUPERVISOR_H
#define SETTLEMENT_SUPERVISOR_H

/* Starts and supervises the processes of one run, and collects the results. */
#include "demo/run.h"

struct tally {
    int64_t            requests, orders;
    int64_t            settled, declined, processing, already, unanswered, given_up; /* requests, by reply */
    int64_t            was_settled, was_declined; /* duplicates that a mark answered */
    int64_t            charged, declined_orders;  /* orders, by the ledger */
    int64_t            swept, lost;
    int64_t            ledger_refusals, orders_refusals;
    int64_t            killed, stopped, slow, missing; /* faults; missing: planned but not triggered */
    int64_t            double_charges, double_cents, unsettled, disagreeing;
    int64_t            took_ms;
    const struct mode *mode;
    bool               broken; /* a process failed or the run timed out, so the counts are incomplete */
};

struct supervisor_options {
    const char *input;
    const char *folder; /* an existing folder for the run's files */
    int         workers;
    bool        quiet;

    const struct mode *mode;
};

/* Returns false if a signal interrupted the run. No child process remains in either case. */
bool supervisor_run(const struct supervisor_options *options, struct tally *tally);

#endif

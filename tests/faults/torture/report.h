/* SPDX-License-Identifier: MIT */
/* The report of a run: a table, or one line of JSON. */
#ifndef HF_TORTURE_REPORT_H
#define HF_TORTURE_REPORT_H

#include "checker.h"
#include "run.h"
#include "schedule.h"

typedef struct findings {
    verdicts        v;
    int64_t         accepted, updates_lost;
    int             crashed, stuck, leftovers; /* must be 0 */
    bool            nemesis_failed;            /* the store did not recover, or the nemesis died */
    const schedule *processes, *servers;
} findings;

/* The number of violations inside the guarantee, and whether the run has passed. */
uint64_t report_violations(const run *r, const findings *f);
bool     report_passed(const run *r, const findings *f);

/* The table has two parts: operations and faults, then the verdict. The fixture's rows go between them. */
void report_print(const run *r, const findings *f);
void report_verdict(const run *r, const findings *f);
void report_json(const run *r, const findings *f);

#endif

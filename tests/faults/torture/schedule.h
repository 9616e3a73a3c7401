/* SPDX-License-Identifier: MIT */
/* A schedule of faults. It depends only on a seed and a table of faults, so a run can be replayed. */
#ifndef HF_TORTURE_SCHEDULE_H
#define HF_TORTURE_SCHEDULE_H

#include <stdio.h>

#include "fixture.h"

typedef struct schedule {
    const fault_type *faults;
    int               kinds;  /* faults in the table; 64 at most */
    fault_event      *events; /* in chronological order */
    int               count;
} schedule;

typedef struct schedule_setup {
    const fault_type *faults;
    uint64_t          seed;
    int64_t           from_ms, until_ms;
    int64_t           interval_ms;
    bool (*uses_fault)(const char *variant, const fault_type *fault);
    const char *variant;
} schedule_setup;

/* Exits if memory runs out. The schedule is empty if no fault is enabled. */
void schedule_make(schedule *s, const schedule_setup *setup);
void schedule_free(schedule *s);
/* Prints the events of both schedules in chronological order. Either may be empty. */
void schedules_print(const schedule *a, const schedule *b, FILE *out);

/* ---- executing a schedule ---- */

typedef struct injector {
    const schedule *schedule;
    int64_t         begun_ms;
    int             next;
    struct active {
        const fault_event *event;
        int64_t            until_ms;
    } active[64];
    int               active_count;
    _Atomic(int64_t) *injected; /* one counter per fault */
} injector;

/* Heals and injects the faults that are due. */
void injector_step(injector *s);
/* Heals all active faults now. */
void injector_heal(injector *s);

#endif

/* SPDX-License-Identifier: MIT */
/* The coordinator's worker processes: starts, kills, stops, continues and replaces them. */
#ifndef HF_TORTURE_CREW_H
#define HF_TORTURE_CREW_H

#include "run.h"
#include "schedule.h"

/* The faults of worker processes. Every fixture gets them. */
extern const fault_type crew_faults[];

void crew_begin(run *r, int log);
/* Reaps ended workers, and replaces them if `restart` is set. Returns the number of running workers. */
int  crew_reap(bool again);
/* Asks all workers to exit, and kills those that do not. */
void crew_end(void);

int crew_crashed(void); /* workers that failed without being killed */
int crew_stuck(void);   /* workers that did not exit on request */

#endif

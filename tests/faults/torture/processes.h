/* SPDX-License-Identifier: MIT */
/* The coordinator's worker processes: starts, kills, stops, continues and replaces them. */
#ifndef HF_TORTURE_PROCESSES_H
#define HF_TORTURE_PROCESSES_H

#include "run.h"
#include "schedule.h"

/* The faults of worker processes. Every fixture gets them. */
extern const fault_type process_faults[];
extern const fault_type stall_faults[]; /* replaces them with --stall */

void processes_begin(run *r, int log);
/* Reaps ended workers, and replaces them if `restart` is set. Returns the number of running workers. */
int  processes_reap(bool restart);
/* Asks all workers to exit, and kills those that do not. */
void processes_end(void);

int processes_crashed(void); /* workers that failed without being killed */
int processes_stuck(void);   /* workers that did not exit on request */

#endif

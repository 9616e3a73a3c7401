/* SPDX-License-Identifier: MIT */
/* A run in which another program takes the workers' place. Its caller judges the outcome. */
#ifndef HF_TORTURE_PROGRAMS_H
#define HF_TORTURE_PROGRAMS_H

#include "run.h"

/* Injects the fixture's faults until all copies of r->program have ended. Prints "faults COUNT", and "suspend US" and
 * "resume US" around each interval without the guarantee. Returns an exit code, as coordinator_run() does. */
int programs_run(run *r);

#endif

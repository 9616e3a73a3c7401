/* SPDX-License-Identifier: MIT */
/* Conducts one run, from starting the fixture to the verdict. */
#ifndef HF_TORTURE_COORDINATOR_H
#define HF_TORTURE_COORDINATOR_H

#include "run.h"

/* Returns the exit code. 0: all checks pass; 1: a check failed; 3: the run could not start. */
int coordinator_run(run *r);

#endif

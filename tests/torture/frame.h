/* SPDX-License-Identifier: MIT */
/* Conducts one run, from starting the fixture to the verdict. */
#ifndef HF_TORTURE_FRAME_H
#define HF_TORTURE_FRAME_H

#include "run.h"

/* Returns the exit code. 0: all checks pass; 1: a check failed; 3: the run could not start. */
int frame_run(run *r);

#endif

/* SPDX-License-Identifier: MIT */
/* The checks after a run: every name can be acquired, no claim is left, and no guarded update was lost. */
#ifndef HF_TORTURE_FINAL_CHECKS_H
#define HF_TORTURE_FINAL_CHECKS_H

#include "run.h"

/* Counts the names that cannot be acquired exclusively within a lease, and the leftover claims. Prints each to
 * standard error. Runs in a child process, in the nemesis's network namespace. */
int final_check_names(const run *r);

int64_t final_updates_lost(const run *r, int64_t *accepted);

#endif

/* SPDX-License-Identifier: MIT */
#ifndef SETTLEMENT_REPORT_H
#define SETTLEMENT_REPORT_H

/* The table of results and the verdict. The last run is the control. */
#include "demo/supervisor.h"

#define RUNS_MAX 3

void report_table(const struct tally runs[], int count);

/* Prints a line for each failed check, or one for success. Returns true if all checks passed. */
bool report_verdict(const struct tally runs[], int count);

#endif

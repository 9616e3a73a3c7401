/* SPDX-License-Identifier: MIT */
/* --metrics-dir: the figures of finished runs, in a file for the node exporter's textfile collector. */
#ifndef CLI_RUN_METRICS_H
#define CLI_RUN_METRICS_H

#include <stdbool.h>
#include <stdint.h>

struct run_figures {
    bool    acquired;
    bool    lost;
    int64_t waited_us; /* also if the wait ended without a grant */
    int64_t held_us;
    int     exit_code;
};

/* Adds one run to the user's file in `directory`, unless that is NULL. A failure is only logged. The call may take
 * five seconds, so release the lock first. */
void run_metrics_record(const char *directory, const char *name, const struct run_figures *figures);

#endif

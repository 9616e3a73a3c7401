/* SPDX-License-Identifier: MIT */
#ifndef SETTLEMENT_RUN_H
#define SETTLEMENT_RUN_H

/* The settings, files and processes of one run. */
#include "demo/fault.h"

#include <limits.h>

#define SETTLE_WAIT_MS 3000  /* how long a request waits for its order's lock */
#define LEASE_MS 4000        /* renewed after a third; short, to keep the demo short */
#define LEDGER_DELAY_US 1500 /* maximum one-way latency */
#define SWEEP_EVERY_MS 400
#define SWEEP_AFTER_MS 1000 /* the sweep skips orders that have been settling for less time */
#define SHORT_LEASE_MS HF_LEASE_MIN_MS
#define SHORT_SLOW_US 350000 /* duration of a slow charge in the runs with short leases */

/* The configuration of a run. */
struct mode {
    const char *name;  /* argument for child processes */
    const char *title; /* column heading in the report */
    bool        locked;
    bool        by_version;  /* versions replace the guards, and leases are so short that workers often overlap */
    bool        any_version; /* skip the version check */
    bool        once;        /* the lock is an hf_once() handle */
};

const struct mode *mode_find(const char *name);

/* The resources of one process. */
struct run {
    const struct mode   *mode;
    struct requests      requests;
    struct shared_state *shared;
    struct settlement    job;
};

/* Builds the path of a file in the run's folder. */
void run_path(char path[PATH_MAX], const char *folder, const char *file);

/* Builds the location of a database: $HOLDFAST_STORE if that is a database server, otherwise a file of the run. */
void run_location(char location[PATH_MAX], const char *folder, const char *file);
bool run_is_single_db(void);

void run_open(struct run *run, const char *folder, const char *input, const struct mode *mode);
void run_close(struct run *run);

/* The main loops of the two kinds of child process. */
void worker_run(struct run *run);
void sweeper_run(struct run *run);

#endif

/* SPDX-License-Identifier: MIT */
/* Detects a nested `holdfast run` that would deadlock with an outer one. */
#ifndef CLI_NESTED_H
#define CLI_NESTED_H

#include <sys/types.h>

#include <holdfast.h>

#include "run/options/options.h"

/*
 * Returns the pid of an outer `holdfast run` that holds the lock until this process exits, or 0. Queries the store
 * only inside a run with the same name.
 *
 * A run that a script started in the background (&) may wait, because the outer command does not wait for it.
 */
pid_t nested_holder(hf_client *client, const struct run_options *options);

/* An ancestor of this process that holds the read lock. It may be any program. */
struct outer_reader {
    pid_t pid;   /* 0: there is none */
    bool  waits; /* it is known to wait for this process */
};

/* Returns the status of the listing. */
[[nodiscard]] int nested_find_reader(hf_client *client, const char *name, struct outer_reader *reader);

#define NESTED_OUTER_MAX 16

struct outer_run {
    pid_t pid;
    char  name[HF_NAME_MAX + 1]; /* of its lock */
};

/* Finds the runs whose commands wait for this process, and returns their number. */
size_t nested_outer_runs(struct outer_run outer[NESTED_OUTER_MAX]);

#endif

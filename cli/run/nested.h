/* SPDX-License-Identifier: MIT */
/* Detects a nested `holdfast run` that would deadlock with an outer one. */
#ifndef CLI_NESTED_H
#define CLI_NESTED_H

#include <sys/types.h>

#include <holdfast.h>

#include "run/options.h"

/*
 * Returns the pid of an outer `holdfast run` that holds the lock until this process exits, or 0. Queries the store
 * only inside a run with the same name.
 *
 * A run that a script started in the background (&) may wait, because the outer command does not wait for it.
 */
pid_t nested_holder(hf_client *client, const struct run_options *options);

#define NESTED_OUTER_MAX 16

/* Finds the runs whose commands wait for this process, and returns their number. */
size_t nested_outer_runs(pid_t outer[NESTED_OUTER_MAX]);

#endif

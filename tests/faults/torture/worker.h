/* SPDX-License-Identifier: MIT */
/*
 * A worker process. It acquires and releases random names, updates the guarded counters, and logs when it relied on
 * each grant. It may be killed or stopped at any instruction.
 */
#ifndef HF_TORTURE_WORKER_H
#define HF_TORTURE_WORKER_H

#include "run.h"

/* Runs the threads of one worker until shared->ending is set. Returns 0, or 1 if the setup failed. */
int worker_process(const run *r, int slot, uint64_t seed);

/* Finds out in a child process which kinds of lock the store supports, and whether it gives fences. Prints the
 * reason and returns false if the store is unusable. */
bool worker_probe(const run *r);

/* Moves the single-threaded caller into the network namespace of process `slot`, or (< 0) of the nemesis. */
void worker_enter_net(const run *r, int slot);

#endif

/* SPDX-License-Identifier: MIT */
/*
 * The nemesis is the process that injects faults into the store (the term is Jepsen's). It starts the fixture,
 * follows the schedule, and stops the fixture. It advances through its states (run.h) at the coordinator's request.
 */
#ifndef HF_TORTURE_NEMESIS_H
#define HF_TORTURE_NEMESIS_H

#include "run.h"

/* Starts the nemesis and waits for the endpoints. Returns false on failure. The caller must be single-threaded. */
bool nemesis_start(run *r);

/* Requests a state. Returns whether the nemesis reached it within wait_ms. */
bool nemesis_request(run *r, int state, int64_t wait_ms);

/* Whether the nemesis has reached the state, and whether it has failed or died instead. */
bool nemesis_reached(const run *r, int state);
bool nemesis_failed(run *r);

/* Asks the nemesis to exit and waits for it. Kills it after a timeout. */
void nemesis_end(run *r);

#endif

/* SPDX-License-Identifier: MIT */
#ifndef SETTLEMENT_FAULT_H
#define SETTLEMENT_FAULT_H

/* Fault injection. The supervisor plans the faults, and the affected worker triggers them. */
#include "demo/shared.h"

/* Writes the plan to the shared state. The same input always selects the same orders. */
void faults_plan(struct shared_state *shared, struct orders *orders);

/* Triggers the fault that is planned for this order and point, at most once. */
void faults_inject(struct shared_state *shared, enum point point, const char *order);

/* Returns the active fault of a process, or NULL. */
struct fault *fault_of(struct shared_state *shared, pid_t pid);

/* Counts the planned faults that were never triggered. */
int faults_missing(const struct shared_state *shared);

/* Counts the triggered faults of one kind. */
int faults_count(const struct shared_state *shared, enum fault_kind kind);

#endif

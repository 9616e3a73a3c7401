/* SPDX-License-Identifier: MIT */
#ifndef SETTLEMENT_ACCIDENT_H
#define SETTLEMENT_ACCIDENT_H

/* Fault injection. The supervisor plans the faults, and the affected worker triggers them. */
#include "board.h"

/* Writes the plan to the shared state. The same input always selects the same orders. */
void accidents_plan(struct board *board, struct orders *orders);

/* Triggers the fault that is planned for this order and point, at most once. */
void accidents_happen(struct board *board, enum point point, const char *order);

/* Returns the active fault of a process, or NULL. */
struct accident *accident_of(struct board *board, pid_t pid);

/* Counts the planned faults that were never triggered. */
int accidents_missing(const struct board *board);

/* Counts the triggered faults of one kind. */
int accidents_count(const struct board *board, enum accident_kind kind);

#endif

/* SPDX-License-Identifier: MIT */
/* The marks of `holdfast once` in the output of ls and show. */
#ifndef CLI_MARKS_H
#define CLI_MARKS_H

#include <holdfast.h>

#include "common/table.h"

/* Judges a listing of marks. Returns -1 to continue, or an exit code. A refusal is only logged, so that an account
 * without access to marks can still list locks. */
[[nodiscard]] int marks_outcome(int status, const hf_error *err);

/* In JSON, marks have a list of their own. A script then never mistakes one for a lock. */
void marks_begin_json(struct table *table);
void marks_add_json(struct table *table, const hf_mark *mark);

/* Returns "done" or "tried". */
const char *mark_state(const hf_mark *mark);

#endif

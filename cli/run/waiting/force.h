/* SPDX-License-Identifier: MIT */
/* The wait of `once --force`, which keeps its place in the queue until a signal ends it. */
#ifndef CLI_FORCE_H
#define CLI_FORCE_H

#include <holdfast.h>

#include "run/process/signals.h"

/* Like hf_force(). Sets *ended_by to the signal that has ended the wait, or 0. Reload signals are dropped. */
[[nodiscard]] int force_forget(hf_lock *lock, int64_t wait_ms, const struct signals *signals, int *ended_by,
                               hf_error *err);

#endif

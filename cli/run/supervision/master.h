/* SPDX-License-Identifier: MIT */
/* --reload-master. A daemon's *master* is the topmost process of the job that handles the reload signal. */
#ifndef CLI_MASTER_H
#define CLI_MASTER_H

#include "run/process/members.h"

/* Signals each master, but neither the shells before it nor its workers. Returns false if it has reached none. */
[[nodiscard]] bool master_signal(struct members *members, int number);

#endif

/* SPDX-License-Identifier: MIT */
/* For a system without checks of its own. See checks.h. */
#include "self_test/checks.h"

const struct check system_checks[] = {{NULL, NULL}};

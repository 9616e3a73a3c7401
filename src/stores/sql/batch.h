/* SPDX-License-Identifier: MIT */
/* Forwards to the new place of this header, for registry.c. */
#include "stores/database/batch.h"

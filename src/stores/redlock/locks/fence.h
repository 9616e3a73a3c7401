/* SPDX-License-Identifier: MIT */
/* Implements ?fence=majority. */
#ifndef HF_STORES_REDLOCK_FENCE_H
#define HF_STORES_REDLOCK_FENCE_H

#include "stores/redlock/quorum/round.h"

/* Writes a fence back to these servers, then calls round->on_raised() with whether a majority has it. */
void hf__fence_raise(hf__round *round, uint16_t servers, int64_t fence);

#endif

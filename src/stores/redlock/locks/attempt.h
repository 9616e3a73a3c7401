/* SPDX-License-Identifier: MIT */
/* Begins the attempt operation. */
#ifndef HF_STORES_REDLOCK_ATTEMPT_H
#define HF_STORES_REDLOCK_ATTEMPT_H

#include "stores/redlock/quorum/state.h"

void hf__redlock_attempt(hf__redlock *store, hf_request *request);

#endif

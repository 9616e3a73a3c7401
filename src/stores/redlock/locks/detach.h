/* SPDX-License-Identifier: MIT */
/* Begins the detach and attach operations. */
#ifndef HF_STORES_REDLOCK_DETACH_H
#define HF_STORES_REDLOCK_DETACH_H

#include "stores/redlock/quorum/state.h"

void hf__redlock_detach(hf__redlock *store, hf_request *request);

#endif

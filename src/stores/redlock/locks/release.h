/* SPDX-License-Identifier: MIT */
/* Begins the release operation. */
#ifndef HF_STORES_REDLOCK_RELEASE_H
#define HF_STORES_REDLOCK_RELEASE_H

#include "stores/redlock/quorum/state.h"

void hf__redlock_release(hf__redlock *store, hf_request *request);

#endif

/* SPDX-License-Identifier: MIT */
/* List, break and check, which run inside drive() or begin(). */
#ifndef HF_STORES_REDLOCK_ADMIN_H
#define HF_STORES_REDLOCK_ADMIN_H

#include "stores/redlock/quorum/state.h"

void hf__redlock_admin(hf__redlock *store, hf_request *request);

#endif

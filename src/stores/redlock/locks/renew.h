/* SPDX-License-Identifier: MIT */
/* Begins the renew operation. */
#ifndef HF_STORES_REDLOCK_RENEW_H
#define HF_STORES_REDLOCK_RENEW_H

#include "stores/redlock/quorum/state.h"

void hf__redlock_renew(hf__redlock *store, hf_request *request);

/* Records that the claim is released, so that a concurrent renewal undoes its joins. */
void hf__redlock_renewed_end(hf__redlock *store, const hf_id *claim);

#endif

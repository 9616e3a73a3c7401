/* SPDX-License-Identifier: MIT */
/*
 * Runs a request on one name: reads the record, applies the rule, writes it back, and starts over after a lost race.
 *
 * An acquire of a new name takes 3 round trips, and `once --every` up to 11. Far from the server, the latter gets down
 * to 6: it skips one read, and records the run in the background if the acquire might otherwise exceed its time limit
 * or use up half of the lease.
 */
#ifndef HF_RECORD_SWAP_H
#define HF_RECORD_SWAP_H

#include "stores/kubernetes/record/state.h"

/* Both return the status. `renewal` is one of the request's. */
[[nodiscard]] int hf__record_swap(hf__record_store *store, const char *name, size_t len, hf_request *request);
[[nodiscard]] int hf__record_swap_renewal(hf__record_store *store, hf_request *request, hf_renewal *renewal,
                                          hf__record_deadline deadline);

#endif

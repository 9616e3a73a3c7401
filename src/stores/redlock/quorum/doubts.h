/* SPDX-License-Identifier: MIT */
/*
 * An undo without a reply may still reach its server, and remove a vote that the claim has got since. The server
 * ignores an undo after its deadline. So until then, or until the reply, that server's votes for the claim are in doubt
 * and do not count.
 *
 * That doubt lasts for a second plus a quarter of the server timeout, by default 1.5 seconds.
 *
 * Call these functions without the store's mutex.
 */
#ifndef HF_STORES_REDLOCK_DOUBTS_H
#define HF_STORES_REDLOCK_DOUBTS_H

#include "stores/redlock/quorum/state.h"

/* Call before an undo is sent. Returns NULL if out of memory. */
hf__doubt *hf__doubt_begin(hf__server *server, const hf_id *claim, int64_t until_us);
void       hf__doubt_end(hf__server *server, hf__doubt *doubt, bool answered);

/* Whether an undo may run after a request that was sent at sent_us or later. */
bool hf__doubts_apply(hf__server *server, const hf_id *claim, int64_t sent_us);

void hf__doubts_free(hf__server *server);

#endif

/* SPDX-License-Identifier: MIT */
/* Releases on one server that the core does not wait for. */
#ifndef HF_STORES_REDLOCK_UNDO_H
#define HF_STORES_REDLOCK_UNDO_H

#include "stores/redlock/quorum/round.h"

typedef struct hf__undo {
    int64_t unanswered_until_us; /* leave a tombstone until then; 0: none */
    int64_t keep_until_us;
    bool    to_shared;
    int64_t expires_us; /* the claim expires on the server by then, and retries stop */
} hf__undo;

/* Begins a release on one server. If `round` is not NULL, its on_undone() is called at the end. With `must_deliver`,
 * a failed release is retried. */
void hf__undo_begin(hf__server *server, const hf_claim *claim, const hf__undo *undo, hf__round *round,
                    bool must_deliver);

void    hf__undo_later(hf__server *server, const hf_claim *claim, const hf__undo *undo);
int64_t hf__undo_step(hf__redlock *store, int64_t now_us);
void    hf__undo_drop_all(hf__redlock *store);

#endif

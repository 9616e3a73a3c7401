/* SPDX-License-Identifier: MIT */
/*
 * Reads a name's queue into the transaction: the whole of it, or an excerpt for one claim.
 *
 * An excerpt has the holders, the first waiters, and the claim with its two neighbours. A claim that has yet to join
 * has the last waiter as its neighbour. Only other waiters are left out, so the queue rule decides the same on the
 * excerpt, as long as no other claim is removed from it.
 */
#ifndef HF_STORES_SQLITE_READ_QUEUE_H
#define HF_STORES_SQLITE_READ_QUEUE_H

#include "stores/sql/sqlite/locks/transaction_state.h"

/* These change no row. The second reads the whole queue if that is short, or if the excerpt has an expired claim. */
[[nodiscard]] int hf__txn_read_queue(hf__txn *txn);
[[nodiscard]] int hf__txn_read_excerpt(hf__txn *txn, const hf_claim *claim);

/* Like hf__queue_position(), but it also counts the waiters that an excerpt leaves out. If they are too many,
 * the position is 0. */
[[nodiscard]] int hf__txn_position(hf__txn *txn, const hf__place *place, int64_t *position);

#endif

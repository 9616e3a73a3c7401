/* SPDX-License-Identifier: MIT */
/*
 * The store's operations, each as one transaction on the table of claims.
 *
 * This layer knows no files or threads. The caller supplies a connection (hf__txn_conn_ops) and hooks that test
 * whether a client is alive and that register waiters. Each operation returns the waiters to wake.
 *
 * Invariants:
 * - A ticket is drawn under the write lock, so tickets are in commit order. The ticket is the fence.
 * - Expired claims are deleted under that lock before any decision that depends on them. They are never ignored.
 * - A renewal applies only to an unexpired claim, and never shortens its lease.
 * - Every failure rolls back, so a result always describes committed state.
 */
#ifndef HF_STORES_SQLITE_TRANSACTION_H
#define HF_STORES_SQLITE_TRANSACTION_H

#include "stores/sql/sqlite/locks/transaction_state.h"

/* The operations. Each fills in the request's result and `wakes`, and returns the status. The caller calls done(),
 * and first syncs a completion. */
[[nodiscard]] int hf__txn_attempt(hf__txn *txn, hf_request *request, hf__txn_wakes *wakes);
[[nodiscard]] int hf__txn_release(hf__txn *txn, hf_request *request, hf__txn_wakes *wakes);
[[nodiscard]] int hf__txn_renew(hf__txn *txn, hf_request *request);
[[nodiscard]] int hf__txn_break(hf__txn *txn, hf_request *request, hf__txn_wakes *wakes);
[[nodiscard]] int hf__txn_detach_or_attach(hf__txn *txn, hf_request *request, hf__txn_wakes *wakes);

/* Removes expired claims and those of dead clients from one name's queue. */
[[nodiscard]] int hf__txn_reap(hf__txn *txn, const char *name, size_t len, int64_t deadline_us, hf__txn_wakes *wakes,
                               hf_error *err);

/* Adds the claims or the marks of the request's name, or else of the page, to a listing. It leaves out expired ones
 * and the claims of dead clients. */
[[nodiscard]] int hf__txn_list(hf__txn *txn, hf_request *request, hf__sql_page *page, hf__listing *listing);

void hf__txn_finish(hf__txn *txn);

/* ---- For the operations ------------------------------------------------------------------------------------------ */

/* Begins a write transaction, reads the name's queue and deletes expired claims. Rolls back on failure. */
[[nodiscard]] int hf__txn_begin(hf__txn *txn, const char *name, size_t len, int64_t deadline_us, hf__txn_wakes *wakes,
                                hf_error *err);

/* The same for an attempt or a release, which need only an excerpt of a long queue (read_queue.h). */
[[nodiscard]] int hf__txn_begin_for(hf__txn *txn, hf_request *request, hf__txn_wakes *wakes);

/* Reads the whole queue anew, and deletes expired claims. */
[[nodiscard]] int hf__txn_load_queue(hf__txn *txn);

/* Collects the waiters to wake, and commits. Rolls back if nothing was written. */
[[nodiscard]] int hf__txn_commit(hf__txn *txn);

/* Rolls back; returns `status`. */
int hf__txn_rollback(hf__txn *txn, int status);

int hf__txn_run(hf__txn *txn, int statement, const hf__sql_value *args, int count);

/* Adds the place's claim to `wakes`, an hf__txn_wakes. Returns false if out of memory. */
bool hf__txn_add_wake(void *wakes, hf__place *place);

/* Deletes a place's row. */
int hf__txn_remove(hf__txn *txn, hf__place *place);

/* Deletes blockers of `place` whose clients are dead, until only live blockers remain. A NULL `place` stands for the
 * end of the queue. With `all`, every other claim is checked. At a dead client in an excerpt, it returns
 * HF__TXN_NEEDS_QUEUE instead. */
#define HF__TXN_NEEDS_QUEUE INT32_MAX
[[nodiscard]] int hf__txn_remove_dead(hf__txn *txn, const hf__place *place, bool all);

/* The mark of the transaction's name. hf__txn_write_mark() needs the row of the request's claim. */
[[nodiscard]] int hf__txn_read_mark(hf__txn *txn, hf__sql_mark *mark);
[[nodiscard]] int hf__txn_write_mark(hf__txn *txn, const hf_request *request);
[[nodiscard]] int hf__txn_end_try(hf__txn *txn, const hf_request *release);
int               hf__txn_remove_mark(hf__txn *txn, int64_t *removed);

#endif

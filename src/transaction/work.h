/* SPDX-License-Identifier: MIT */
/* Runs the program's work, and implements the hf_tx_*() functions that it calls. */
#ifndef HF_TRANSACTION_WORK_H
#define HF_TRANSACTION_WORK_H

#include "transaction/dialects/scope.h"

/* Returns HF_OK if the transaction may commit. The scope then has the work's result. `scope` is NULL in a transaction
 * that the program has begun. */
[[nodiscard]] int hf__tx_work_run(hf__session *session, hf__scope *scope, hf_work_fn *work, void *arg);

/* Runs a work as a part of another. */
[[nodiscard]] int hf__tx_work_run_inside(hf_tx *tx, hf_work_fn *work, void *arg, hf_error *err);

/* Returns the work for which hf_tx_db() has made `db`, or which this thread runs on that connection; or NULL. */
hf_tx *hf__tx_of(hf_db db);

hf_db        hf__tx_connection(const hf_tx *tx);
hf__session *hf__tx_session(const hf_tx *tx);
hf__scope   *hf__tx_scope(const hf_tx *tx);

/* Fails the work if its transaction has ended. Returns what hf_tx_status() returns. */
[[nodiscard]] int hf__tx_require_open(hf_tx *tx, hf_error *err);

/* Only a work's first failure counts. */
void hf__tx_fail_with(hf_tx *tx, const hf_error *failure);

/* Inside hf_transact(), returns HF_ETRANSACTION and fails its work too, since it might ignore the status. */
[[nodiscard]] int hf__tx_work_refuse_nesting(hf_error *err);

#endif

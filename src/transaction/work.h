/* SPDX-License-Identifier: MIT */
/* Runs the program's work, and implements the hf_tx_*() functions that it calls. */
#ifndef HF_TRANSACTION_WORK_H
#define HF_TRANSACTION_WORK_H

#include "transaction/session/session.h"

/* Returns HF_OK if the transaction may commit. `result` then has the work's result in its stored form. */
int hf__tx_work_run(hf__session *session, hf_work_fn *work, void *arg, hf__buffer *result);

/* Inside a work, returns HF_ETRANSACTION and fails that work too, since it might ignore the status. */
int hf__tx_work_refuse_nesting(hf_error *err);

#endif

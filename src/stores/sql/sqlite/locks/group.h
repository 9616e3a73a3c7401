/* SPDX-License-Identifier: MIT */
/*
 * A group: attempts and releases of several threads that share one transaction. Most of an operation's time goes into
 * locking the file and committing. So the thread that has the connection also runs the requests that wait for it.
 *
 * No member's thread goes on before the commit. If any member fails, the group rolls back and each member runs alone.
 */
#ifndef HF_STORES_SQLITE_GROUP_H
#define HF_STORES_SQLITE_GROUP_H

#include "base/threads/fair_mutex.h"
#include "stores/sql/sqlite/locks/transaction.h"

typedef int hf__sqlite_operation_fn(hf__txn *txn, hf_request *request, hf__txn_wakes *wakes);

typedef struct hf__sqlite_operation {
    hf__sqlite_operation_fn *run;
    hf_request              *request;
    hf__txn_wakes            wakes;
    uint64_t                 commit; /* the number of its transaction; 0: it must still run */
} hf__sqlite_operation;

/* Whether the request may be offered at the connection's mutex. */
bool hf__sqlite_group_takes(const hf_request *request);

/* The caller holds `mutex`. If its waiters offer operations, this runs them together with `own`. Returns
 * whether a group was committed, whose members then have the number `commit`. */
bool hf__sqlite_group_run(hf__txn *txn, hf__fair_mutex *mutex, hf__sqlite_operation *own, uint64_t commit);

#endif

/* SPDX-License-Identifier: MIT */
/* The locks of a transaction's names, and the stamps that it guards. */
#ifndef HF_TRANSACTION_LOCKS_H
#define HF_TRANSACTION_LOCKS_H

#include "transaction/plan.h"

typedef struct hf__tx_locks {
    hf_lock  **members;
    size_t     count;
    hf_lock   *all;  /* only for several members */
    hf_lock   *held; /* the one member, or `all` */
    hf__stamps stamps;
} hf__tx_locks;

/* `job` is the held lock of a periodic job, or NULL. Call hf__tx_locks_release() in any case. */
[[nodiscard]] int hf__tx_locks_acquire(hf__tx_locks *locks, const hf__plan *plan, hf_lock *job);

/* Reports no loss, because the guard has protected the transaction. */
void hf__tx_locks_release(hf__tx_locks *locks);

/* Acquires one lock, and meanwhile keeps the server from closing the program's idle connection. */
[[nodiscard]] int hf__tx_lock_await(const hf__plan *plan, hf_lock *lock);

#endif

/* SPDX-License-Identifier: MIT */
/* The statements of a transaction lock, for each database. */
#ifndef HF_TRANSACTION_LOCK_H
#define HF_TRANSACTION_LOCK_H

#include "base/id.h"
#include "transaction/dialects/scope.h"

typedef struct hf__lock_call {
    hf__session *session;
    hf__session *spare;   /* for take-over; may be NULL */
    hf__scope   *scope;   /* NULL unless hf_transact() runs the transaction */
    hf__buffer   digests; /* of hf__digests_of(), for the names of both kinds */
    hf__buffer   lists;   /* with shared names: the two lists of holdfast_begin_shared, without the outer quotes */
    const char  *shown;   /* the names, for a message */
    hf__wait     wait;
    char         tag[HF_ID_HEX]; /* of the work; empty: the call only locks */
} hf__lock_call;

/* Unless the call has a scope, HF_BUSY leaves the transaction usable. */
[[nodiscard]] int hf__lock_in_postgresql(const hf__lock_call *call);
[[nodiscard]] int hf__lock_in_mysql(const hf__lock_call *call);
[[nodiscard]] int hf__lock_in_sqlite(const hf__lock_call *call);

/* Each follows a work that ended with `status`, and proves the lock after a success. They return the first failure. */
[[nodiscard]] int hf__lock_end_on_postgresql(const hf__lock_call *call, int status);
[[nodiscard]] int hf__lock_end_on_mysql(const hf__lock_call *call, int status);

/* Take-over on MySQL, through a session without a transaction. Adds its outcome to the text of `busy`, and returns
 * whether it has ended a holder. */
bool hf__end_silent_holders(hf__session *idle, const char *digests, const char *names, hf_error *busy);

#endif

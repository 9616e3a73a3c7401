/* SPDX-License-Identifier: MIT */
/* The statements of a transaction lock, for each database. */
#ifndef HF_TRANSACTION_LOCK_H
#define HF_TRANSACTION_LOCK_H

#include "transaction/dialects/permission.h"
#include "transaction/dialects/scope.h"

typedef struct hf__lock_call {
    hf__session *session;
    hf__session *spare;   /* for take-over; may be NULL */
    hf__scope   *scope;   /* NULL unless hf_transact() runs the transaction */
    hf__buffer   digests; /* of hf__digests_of() */
    const char  *shown;   /* the names, for a message */
    int64_t      wait_ms;

    hf__permission **permissions; /* on MySQL, the list that gets the call's permission; NULL: it only locks */
} hf__lock_call;

/* Unless the call has a scope, HF_BUSY leaves the transaction usable. */
int hf__lock_in_postgresql(const hf__lock_call *call);
int hf__lock_in_mysql(const hf__lock_call *call);
int hf__lock_in_sqlite(const hf__lock_call *call);

/* After the work has succeeded, this proves that the transaction has not failed, if the adapter allows a statement. */
int hf__lock_prove_on_postgresql(hf__session *session);

/* After a work that has ended with `status`, this leaves and frees the permissions that the list has got since it
 * began with `kept`. The earliest of them proves its lock. Returns the first failure. */
int hf__lock_leave_on_mysql(hf__session *session, hf__permission **list, const hf__permission *kept, int status);

/* Take-over on MySQL, through a session without a transaction. Adds its outcome to the text of `busy`, and returns
 * whether it has ended a holder. */
bool hf__end_silent_holders(hf__session *idle, const char *digests, const char *names, hf_error *busy);

#endif

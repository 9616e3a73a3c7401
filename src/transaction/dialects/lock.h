/* SPDX-License-Identifier: MIT */
/* The statements of a transaction lock, for each database. */
#ifndef HF_TRANSACTION_LOCK_H
#define HF_TRANSACTION_LOCK_H

#include "transaction/dialects/scope.h"

typedef struct hf__lock_call {
    hf__session *session;
    hf__session *spare;   /* for take-over; may be NULL */
    hf__scope   *scope;   /* NULL unless hf_transact() runs the transaction */
    hf__buffer   digests; /* of hf__digests_of() */
    const char  *shown;   /* the names, for a message */
    int64_t      wait_ms;
} hf__lock_call;

/* Unless the call has a scope, HF_BUSY leaves the transaction usable. */
int hf__lock_in_postgresql(const hf__lock_call *call);
int hf__lock_in_mysql(const hf__lock_call *call);
int hf__lock_in_sqlite(const hf__lock_call *call);

/* On MySQL, the permission to write to protected tables is a variable, to which each lock appends. */
typedef struct hf__permission {
    char restore[100]; /* the statement that takes back what was appended since */
} hf__permission;

int hf__permission_save(hf__session *session, hf__permission *saved);

/* Cuts the connection if it fails. Returns `status` if that is a failure, and otherwise its own. */
int hf__permission_restore(hf__session *session, const hf__permission *saved, int status);

/* Take-over on MySQL, through a session without a transaction. Adds its outcome to the text of `busy`, and returns
 * whether it has ended a holder. */
bool hf__end_silent_holders(hf__session *idle, const char *digests, const char *names, hf_error *busy);

#endif

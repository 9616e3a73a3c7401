/* SPDX-License-Identifier: MIT */
/* holdfast_enter and holdfast_leave on MySQL. The protocol is in docs/internals/transaction-locks.md. */
#ifndef HF_TRANSACTION_PERMISSION_H
#define HF_TRANSACTION_PERMISSION_H

#include "base/id.h"
#include "transaction/session/session.h"

/* What one call must take back. Leaving needs no memory. */
typedef struct hf__permission {
    struct hf__permission *earlier;        /* for the list of the work that must leave it */
    char                   tag[HF_ID_HEX]; /* empty: the call only locks */
} hf__permission;

/* Returns NULL after a failure, which is in the session. Unless the call `permits` writes, it only locks. The caller
 * frees the result. */
hf__permission *hf__permission_new(hf__session *session, bool permits);

/* Returns whether the names are locked. If not, the session's reply has the error, and the caller must leave. */
bool hf__permission_enter(const hf__permission *permission, hf__session *session, const char *digests, int64_t wait_ms);

/* Returns whether it has succeeded, and otherwise fills `error`. It takes the permission back in any case, if need be
 * by cutting the connection. */
bool hf__permission_leave(const hf__permission *permission, hf__session *session, bool proves, hf__sql_error *error);

#endif

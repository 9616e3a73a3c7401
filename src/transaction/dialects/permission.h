/* SPDX-License-Identifier: MIT */
/* holdfast_begin_work and holdfast_end_work on MySQL. The protocol is in src/transaction/transaction-locks.md. */
#ifndef HF_TRANSACTION_PERMISSION_H
#define HF_TRANSACTION_PERMISSION_H

#include "transaction/session/session.h"

/* Returns whether the names are locked. If not, the session's reply has the error, and the caller must end the work.
 * With an empty tag, it only locks. */
bool hf__permission_begin(hf__session *session, const char *tag, const char *lists, bool shares, int64_t wait_ms);

/* Returns whether it has succeeded, and otherwise fills `error`. It takes the permission back in any case, if need be
 * by cutting the connection. It needs no memory. */
bool hf__permission_end(hf__session *session, const char *tag, bool proves, hf__sql_error *error);

#endif

/* SPDX-License-Identifier: MIT */
/* The program's connection during one call. A function that returns a failure has described it in `err`. */
#ifndef HF_TRANSACTION_SESSION_H
#define HF_TRANSACTION_SESSION_H

#include "transaction/session/occupancy.h"
#include "transaction/session/reply.h"

typedef struct hf__session {
    hf_db_adapter  adapter;
    void          *connection;
    hf_reply       reply; /* of the last statement */
    hf_error       err;
    hf__occupancy *occupancy;  /* on SQLite, while the open transaction is this call's own */
    int64_t        exposed_us; /* since when take-over can end the open transaction, or HF_NEVER_US */
    bool           has_committed;
    size_t         added_rows; /* on MySQL: those that the sweep after the commit is for */
} hf__session;

/* The second also refuses a connection that is inside a transaction. Call hf__session_end() in any case. */
[[nodiscard]] int hf__session_attach(hf__session *session, hf_db db);
[[nodiscard]] int hf__session_init(hf__session *session, hf_db db);

/* Fails if the connection is inside a transaction. */
[[nodiscard]] int hf__session_require_idle(hf__session *session);

/* Returns the failure for a connection that has the transaction of other code. */
[[nodiscard]] int hf__session_refuse_occupied(hf__session *session);

/* Returns `status`, after it has copied a failure to the caller's `err`. */
[[nodiscard]] int hf__session_end(hf__session *session, int status, hf_error *err);

/* Returns whether the statement has succeeded, and leaves `err` alone. */
bool hf__session_try(hf__session *session, const char *sql, const hf_param params[], size_t count);

/* These send statements of Holdfast's own. */
typedef int hf__send_fn(hf__session *session, const char *sql);

[[nodiscard]] int hf__session_run(hf__session *session, const char *sql);
[[nodiscard]] int hf__session_run_with(hf__session *session, const char *sql, const hf_param params[], size_t count);
[[nodiscard]] int hf__session_run_commit(hf__session *session,
                                         const char  *sql); /* one that commits, and may so end in doubt */

/* Takes only one round trip where the adapter can. `send_last` sends the request that contains the second statement. */
[[nodiscard]] int hf__session_run_both(hf__session *session, const char *first, const char *second,
                                       hf__send_fn *send_last);

/* Records that take-over can end the open transaction from now on. */
void hf__session_expose(hf__session *session);

/* Adds a note to `err` if take-over can be the cause of this error of the work or of the commit. */
void hf__session_note_take_over(hf__session *session, const hf__sql_error *error, hf_error *err);

/* Sends the statements of hf_guard_schema(). */
[[nodiscard]] int hf__session_run_schema(hf__session *session);

/* Runs one of those statements. */
[[nodiscard]] int hf__session_run_install(hf__session *session, const char *sql);

/* Rolls back if a transaction is open. */
void hf__session_roll_back(hf__session *session);

/* Sends a statement such as ROLLBACK. If that fails, it cuts the connection and returns false. It needs no memory. */
bool hf__session_clean_up(hf__session *session, const char *sql);

[[nodiscard]] int hf__session_out_of_memory(hf__session *session);

#endif

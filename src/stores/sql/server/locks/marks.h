/* SPDX-License-Identifier: MIT */
/* The table of marks: its listing, and the steps of other requests that concern it. */
#ifndef HF_STORES_DATABASE_MARKS_H
#define HF_STORES_DATABASE_MARKS_H

#include "stores/sql/server/client/state.h"

/* Returns HF_OK and clears *err if the marks are unavailable, and otherwise `status`. */
[[nodiscard]] int hf__db_ignore_unavailable_marks(const hf__db_conn *conn, int status, hf_error *err);

/* The last three write request->verdict. */
void              hf__db_add_write_mark(hf__batch *batch, int statement, const hf_request *request);
[[nodiscard]] int hf__db_keep_failed_try(hf__db *db, hf__db_conn *conn, hf__batch *batch, hf_request *request);
[[nodiscard]] int hf__db_create_marks(hf__db *db, hf__db_conn *conn, hf__batch *batch, hf_request *request);
[[nodiscard]] int hf__db_find_completion(hf__db *db, hf__db_conn *conn, hf__batch *batch, hf_request *request);
[[nodiscard]] int hf__db_forget(hf__db *db, hf__db_conn *conn, hf__batch *batch, hf_request *request,
                                const hf_id *grant);

/* Whether the connection's last batch failed for lack of a table or a privilege. If so, hf__db_explain_marks() writes
 * the remedy into `err`. It returns `status`. */
bool hf__db_marks_unavailable(const hf__db_conn *conn);
int  hf__db_explain_marks(const hf__db *db, const hf__db_conn *conn, int status, hf_error *err);

#endif

/* SPDX-License-Identifier: MIT */
/* The fast path for an uncontended name. */
#ifndef HF_STORES_DATABASE_UNCONTENDED_H
#define HF_STORES_DATABASE_UNCONTENDED_H

#include "stores/sql/server/locks/notify.h"

#define HF__DB_NO_ROW (-1) /* in place of the last ticket: the name is probably new */

/* hf__db_uncontended_join() sets *granted if it succeeds. hf__db_uncontended_leave() releases a claim whose cookie says
 * that it is uncontended. */
bool              hf__db_take_uncontended_hint(hf__db *db, const hf_claim *claim, int64_t *last);
void              hf__db_idle_names_free(hf__db *db);
bool              hf__db_has_seen(hf__db *db, const hf_claim *claim); /* the name probably has a row */
void              hf__db_update_hint(hf__db *db, const hf_claim *claim, bool alone);
void              hf__db_count_unknown_name(hf__db *db, bool was_new);
[[nodiscard]] int hf__db_uncontended_join(hf__db *db, hf__db_conn *conn, hf__batch *batch, hf_request *request,
                                          int64_t last, bool *granted);
[[nodiscard]] int hf__db_uncontended_leave(hf__db *db, hf__db_conn *conn, hf__batch *batch, hf_request *request,
                                           hf__db_wakes *wakes);

/* Adds a JOIN statement. If named locks are in use, it adds the _LOCKED variant, which is next in the enum. */
void hf__db_add_join(const hf__db *db, const hf__db_conn *conn, hf__batch *batch, const hf_request *request,
                     int statement);

#endif

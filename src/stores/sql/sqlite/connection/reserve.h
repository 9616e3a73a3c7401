/* SPDX-License-Identifier: MIT */
/*
 * Lets transactions go on when the disk is full. The database keeps free pages, so a checkpoint needs no new blocks.
 * The log keeps its blocks (files/spares.h), and starts again from its beginning when it cannot grow.
 *
 * Other programs that open the database do not know the log's reserve. If one of them is the last to close the
 * database, it frees that space until a client opens the store again. A reader that keeps a transaction open makes the
 * log grow, and so uses up that reserve.
 */
#ifndef HF_STORES_SQLITE_RESERVE_H
#define HF_STORES_SQLITE_RESERVE_H

#include "stores/sql/sqlite/connection/state.h"

/* Fills the reserve, inside a write transaction. */
[[nodiscard]] int hf__reserve_open(hf__conn *conn, hf_error *err);
void              hf__reserve_close(hf__reserve *reserve);

/* The size of the database's free pages. */
[[nodiscard]] int hf__reserve_left(hf__conn *conn, int64_t *bytes, hf_error *err);

/* See hf__txn_conn_ops.require_room. */
[[nodiscard]] int hf__reserve_require(hf__conn *conn, int64_t bytes, hf_error *err);

/* Call this after a commit. New pages get their blocks only in a checkpoint. */
void hf__reserve_allocate(hf__conn *conn);

/* Whether a transaction that has failed should run again, because the log was full and is now empty. *tries starts
 * at 0. */
bool hf__reserve_recover(hf__conn *conn, const hf_error *failure, int *tries);

#endif

/* SPDX-License-Identifier: MIT */
/* The check operation: reports the state of the database file and its surroundings. */
#ifndef HF_STORES_SQLITE_CHECK_H
#define HF_STORES_SQLITE_CHECK_H

#include "stores/sql/sqlite/connection/conn.h"
#include "stores/sql/sqlite/files/fifo.h"

/* Findings wait here while the connection's mutex is held. */
typedef struct hf__sqlite_findings {
    hf_finding items[16];
    size_t     count;
} hf__sqlite_findings;

/* Collects the findings. The caller holds the connection's mutex. */
[[nodiscard]] int hf__sqlite_check(hf__conn *conn, const hf__fifos *fifos, int64_t deadline_us,
                                   hf__sqlite_findings *findings, hf_error *err);

/* Passes the findings to the request's callback. The caller must not hold the mutex. */
void hf__sqlite_findings_deliver(const hf__sqlite_findings *findings, hf_request *request);

/* Whether this version (as in sqlite3_libversion_number()) may corrupt a file when one process resets the WAL while
 * another runs a checkpoint. */
bool hf__sqlite_has_reset_bug(int version);

#endif

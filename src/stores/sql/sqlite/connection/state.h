/* SPDX-License-Identifier: MIT */
/* The state of an SQLite connection, which the files of this folder share. */
#ifndef HF_STORES_SQLITE_STATE_H
#define HF_STORES_SQLITE_STATE_H

#include <sqlite3.h>
#include <stdint.h>

#include "base/os/system.h"
#include "stores/sql/sqlite/files/path.h"
#include "stores/sql/sqlite/files/wal_files.h"
#include "stores/sql/sqlite/files/write_queue.h"
#include "stores/sql/sqlite/locks/transaction.h"

enum hf__conn_control {
    HF__CONN_BEGIN_WRITE,
    HF__CONN_BEGIN_READ,
    HF__CONN_COMMIT,
    HF__CONN_ROLLBACK,
    HF__CONN_CONTROLS
};

/* See meta.h. */
typedef struct hf__meta {
    char          boot[HF__BOOT_ID_SIZE];
    int64_t       base_us;
    int64_t       ceiling;
    sqlite3_stmt *read_tickets;
    sqlite3_stmt *write_ceiling;
} hf__meta;

/* See reserve.h. */
typedef struct hf__reserve {
    sqlite3_stmt *count_free;
    int64_t       page_size;
    bool          unallocated; /* some free pages are only in the log */
} hf__reserve;

typedef struct hf__conn {
    sqlite3               *db;
    sqlite3_stmt          *control[HF__CONN_CONTROLS];
    sqlite3_stmt          *statements[HF__SQL_STATEMENTS];
    const hf__sqlite_path *path;
    hf__meta               meta;
    hf__reserve            reserve;
    int64_t                deadline_us; /* of the current transaction */
    bool                   writes;      /* the current transaction writes */
    hf__write_queue        write_queue;
    hf__wal_file           wal_files[2]; /* the log and its index */
} hf__conn;

#endif

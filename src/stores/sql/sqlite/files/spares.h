/* SPDX-License-Identifier: MIT */
/*
 * Keeps the blocks and inodes of the -wal and -shm files while no client runs, so that the next one needs no free
 * space. The last client renames the files to -wal-spare and -shm-spare, and the first one renames them back.
 *
 * SQLite's persistent WAL would be replayed onto a restored database, and would keep its owner after a chown of the
 * database. A spare has no valid content, and older clients ignore it.
 */
#ifndef HF_STORES_SQLITE_SPARES_H
#define HF_STORES_SQLITE_SPARES_H

#include <sqlite3.h>

#include "stores/sql/sqlite/files/path.h"

#define HF__WAL_RESERVE (INT64_C(1) << 20)

/* Removes the empty files that another program leaves when it fails on a full disk. `db` has not been read yet. */
void hf__spares_clear_way(const hf__sqlite_path *path, sqlite3 *db);

/* Puts the spares in place of missing files. The caller has a shared lock on the database. */
void hf__spares_take(const hf__sqlite_path *path);

/* Turns a -wal or -shm file into a spare. The caller has the exclusive lock, and has finished a checkpoint. Returns
 * false if the file is still there. */
bool hf__spares_keep(const hf__sqlite_path *path, const char *file);

/* Grows the -wal file to HF__WAL_RESERVE, if there is room. */
void hf__spares_grow_wal(const hf__sqlite_path *path);

#endif

/* SPDX-License-Identifier: MIT */
/*
 * SQLite's "unix" VFS with two changes: it never sleeps past the transaction's deadline, and it does not give up the
 * blocks of the -wal and -shm files (spares.h).
 *
 * While another process resets the WAL, SQLite does not call the busy handler. It retries a hundred times, and
 * sleeps about ten seconds in total. This VFS skips the sleeps after the deadline.
 *
 * SQLite truncates and removes the -shm file without asking the VFS, so two of its system calls are replaced. The
 * whole process shares those. They differ from the originals only on a thread that opens or closes a lock database.
 *
 * They are not replaced on a system whose files copy on write. macOS is one, and it would also kill a process that
 * writes to a descriptor of its SQLite.
 */
#ifndef HF_STORES_SQLITE_VFS_H
#define HF_STORES_SQLITE_VFS_H

#include <stdint.h>

#include "stores/sql/sqlite/files/path.h"

/* Registers the VFS on first use. Returns NULL, which selects SQLite's default, if that fails. */
const char *hf__vfs_name(void);

/* Sets the deadline for the calling thread. */
void hf__vfs_sleep_until(int64_t deadline_us);

/* Names the database that the calling thread is opening or closing; NULL when that is over. */
void hf__vfs_set_opening(const hf__sqlite_path *path);
void hf__vfs_set_closing(const hf__sqlite_path *path);

#endif

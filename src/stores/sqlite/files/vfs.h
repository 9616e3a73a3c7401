/* SPDX-License-Identifier: MIT */
/*
 * SQLite's "unix" VFS with one change: it never sleeps past the transaction's deadline.
 *
 * While another process resets the WAL, SQLite does not call the busy handler. It retries a hundred times, and
 * sleeps about ten seconds in total. This VFS skips the sleeps after the deadline.
 */
#ifndef HF_STORES_SQLITE_VFS_H
#define HF_STORES_SQLITE_VFS_H

#include <stdint.h>

/* Registers the VFS on first use. Returns NULL, which selects SQLite's default, if that fails. */
const char *hf__vfs_name(void);

/* Sets the deadline for the calling thread. */
void hf__vfs_sleep_until(int64_t deadline_us);

#endif

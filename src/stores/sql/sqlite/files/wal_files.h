/* SPDX-License-Identifier: MIT */
/*
 * Detects the removal of the -wal and -shm files. All open connections share these files, and SQLite removes them
 * when the last one closes. If they are removed earlier, later clients create new ones and no longer see the earlier
 * clients. So they are verified like the database file itself.
 */
#ifndef HF_STORES_SQLITE_WAL_FILES_H
#define HF_STORES_SQLITE_WAL_FILES_H

#include "stores/sql/sqlite/files/path.h"

typedef struct hf__wal_file {
    char  text[PATH_MAX + 8];
    char  base[NAME_MAX + 8]; /* relative to folder_fd, for a faster stat */
    int   folder_fd;          /* -1: closed */
    int   pin;                /* see hf__os_pin_file() */
    dev_t device;
    ino_t inode;
} hf__wal_file;

/* Marks both files as closed, so that hf__wal_files_close() is safe. */
void hf__wal_files_init(hf__wal_file wal_files[2]);

/* Call this after the first read from the database, when the files exist. */
[[nodiscard]] int hf__wal_files_open(hf__wal_file wal_files[2], const hf__sqlite_path *path, hf_error *err);
void              hf__wal_files_close(hf__wal_file wal_files[2]);

/* Returns HF_EREFUSED if a file was removed or replaced. */
[[nodiscard]] int hf__wal_files_same(const hf__wal_file wal_files[2], hf_error *err);

#endif

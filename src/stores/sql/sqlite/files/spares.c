/* SPDX-License-Identifier: MIT */
/* See spares.h. SQLite holds no locks on the -wal file, so this code may open and close it. */
#include "stores/sql/sqlite/files/spares.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/system.h"
#include "stores/sql/sqlite/files/space.h"

#define WRITE_OPTIONS (O_WRONLY | O_NONBLOCK | O_CLOEXEC | O_NOFOLLOW)
#define WAL_HEADER_SIZE 32

typedef struct names {
    char used[PATH_MAX + 16], spare[PATH_MAX + 16];
} names;

static void set_names(names *file, const hf__sqlite_path *path, const char *suffix)
{
    snprintf(file->used, sizeof file->used, "%s%s", path->text, suffix);
    snprintf(file->spare, sizeof file->spare, "%s%s-spare", path->text, suffix);
}

/* Whether the spare admits the same users as the database. With a second link, it may also serve a copy. */
static bool suits_database(const hf__sqlite_path *path, const struct stat *spare)
{
    struct stat db;

    if (stat(path->text, &db) != 0 || spare->st_mode != db.st_mode || spare->st_nlink != 1)
        return false;
    if ((db.st_mode & S_IRWXG) && spare->st_gid != db.st_gid)
        return false;
    return spare->st_uid == db.st_uid || (db.st_mode & path->mode & S_IWGRP);
}

static void take(const hf__sqlite_path *path, const char *suffix)
{
    names       file;
    struct stat st;

    set_names(&file, path, suffix);
    if (lstat(file.spare, &st) != 0)
        return;
    if (suits_database(path, &st) && faccessat(AT_FDCWD, file.spare, R_OK | W_OK, AT_EACCESS) == 0)
        hf__os_rename_no_replace(file.spare, file.used);
    else
        unlink(file.spare);
}

void hf__spares_take(const hf__sqlite_path *path)
{
    take(path, "-shm");
    take(path, "-wal");
}

static bool is_blocked_by_empty_file(const names *wal)
{
    struct stat st;

    return lstat(wal->used, &st) == 0 && st.st_size == 0 && lstat(wal->spare, &st) == 0;
}

/* The exclusive lock proves that nobody uses the files. */
void hf__spares_clear_way(const hf__sqlite_path *path, sqlite3 *db)
{
    sqlite3_file *file;
    names         wal, shm;

    set_names(&wal, path, "-wal");
    set_names(&shm, path, "-shm");
    if (!is_blocked_by_empty_file(&wal) ||
        sqlite3_file_control(db, "main", SQLITE_FCNTL_FILE_POINTER, &file) != SQLITE_OK)
        return;
    if (file->pMethods->xLock(file, SQLITE_LOCK_SHARED) == SQLITE_OK &&
        file->pMethods->xLock(file, SQLITE_LOCK_EXCLUSIVE) == SQLITE_OK && is_blocked_by_empty_file(&wal)) {
        unlink(shm.used);
        unlink(wal.used);
    }
    file->pMethods->xUnlock(file, SQLITE_LOCK_NONE);
}

/* A log without a header is empty. The sync keeps a power failure from bringing the header back. */
static bool empty_wal(const char *file)
{
    static const char zeros[WAL_HEADER_SIZE];
    struct stat       st;
    int               fd = open(file, WRITE_OPTIONS);
    bool              emptied;

    if (fd < 0)
        return false;
    emptied = fstat(fd, &st) == 0 && st.st_nlink == 1 && pwrite(fd, zeros, sizeof zeros, 0) == sizeof zeros &&
              hf__os_sync_data(fd) && (st.st_size <= HF__WAL_RESERVE || ftruncate(fd, HF__WAL_RESERVE) == 0);
    close(fd);
    return emptied;
}

/* The -shm file is reset by its first user. */
bool hf__spares_keep(const hf__sqlite_path *path, const char *file)
{
    names own;

    set_names(&own, path, "-shm");
    if (strcmp(file, own.used) == 0)
        return hf__os_rename_no_replace(file, own.spare);
    set_names(&own, path, "-wal");
    return strcmp(file, own.used) == 0 && empty_wal(file) && hf__os_rename_no_replace(file, own.spare);
}

void hf__spares_grow_wal(const hf__sqlite_path *path)
{
    names       wal;
    struct stat st;
    int         fd;

    set_names(&wal, path, "-wal");
    if (lstat(wal.used, &st) != 0 || (int64_t)st.st_blocks * 512 >= HF__WAL_RESERVE ||
        !hf__space_allows_reserve(path, HF__WAL_RESERVE) || (fd = open(wal.used, WRITE_OPTIONS)) < 0)
        return;
    hf__os_allocate(fd, HF__WAL_RESERVE);
    close(fd);
}

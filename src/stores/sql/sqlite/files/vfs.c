/* SPDX-License-Identifier: MIT */
/* See vfs.h. */
#include "stores/sql/sqlite/files/vfs.h"

#include <pthread.h>
#include <sqlite3.h>
#include <stdbool.h>
#include <time.h>
#include <unistd.h>

#include "base/os/system.h"
#include "base/time/clock.h"
#include "stores/sql/sqlite/files/spares.h"

#define SHM_RESET_SIZE 3 /* the first user of a -shm file truncates it to this size */
#define SHM_REGION_SIZE 32768

typedef int truncate_fn(int fd, int64_t size); /* SQLite's off_t has 64 bits */
typedef int unlink_fn(const char *file);

static _Thread_local int64_t deadline_us;
static sqlite3_vfs           bounded_vfs;
static bool                  registered;

static _Thread_local const hf__sqlite_path *opening, *closing;

static sqlite3_vfs *unix_vfs;

static _Atomic(truncate_fn *) unix_truncate;
static _Atomic(unlink_fn *)   unix_unlink;

static int sleep_within(sqlite3_vfs *vfs, int us)
{
    int64_t         left_us = deadline_us - hf__now_us();
    int64_t         sleep_us = us < left_us ? us : left_us;
    struct timespec ts = {.tv_sec = sleep_us / HF_US_PER_S, .tv_nsec = sleep_us % HF_US_PER_S * 1000};

    (void)vfs;
    if (sleep_us <= 0)
        return 0;
    nanosleep(&ts, NULL);
    return (int)sleep_us;
}

static int open_file(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags, int *out_flags)
{
    if (opening != NULL && (flags & SQLITE_OPEN_WAL))
        hf__spares_take(opening);
    return unix_vfs->xOpen(vfs, name, file, flags, out_flags);
}

static bool zero_first_region(int fd)
{
    static const char zeros[4096];

    for (off_t at = 0; at < SHM_REGION_SIZE; at += (off_t)sizeof zeros)
        if (pwrite(fd, zeros, sizeof zeros, at) != sizeof zeros)
            return false;
    return true;
}

/* SQLite would extend the file with zeros next. By then, another process may have taken the blocks. */
static int truncate_file(int fd, int64_t size)
{
    if (opening != NULL && size == SHM_RESET_SIZE && zero_first_region(fd))
        size = SHM_REGION_SIZE;
    return unix_truncate(fd, size);
}

static int unlink_file(const char *file)
{
    return closing != NULL && hf__spares_keep(closing, file) ? 0 : unix_unlink(file);
}

static void replace_call(const char *name, sqlite3_syscall_ptr from, sqlite3_syscall_ptr to)
{
    if (from != NULL && unix_vfs->xGetSystemCall(unix_vfs, name) == from)
        unix_vfs->xSetSystemCall(unix_vfs, name, to);
}

static void replace_calls(void)
{
    unix_truncate = (truncate_fn *)unix_vfs->xGetSystemCall(unix_vfs, "ftruncate");
    unix_unlink = (unlink_fn *)unix_vfs->xGetSystemCall(unix_vfs, "unlink");
    replace_call("ftruncate", (sqlite3_syscall_ptr)unix_truncate, (sqlite3_syscall_ptr)truncate_file);
    replace_call("unlink", (sqlite3_syscall_ptr)unix_unlink, (sqlite3_syscall_ptr)unlink_file);
}

/* Builds on "unix", which uses POSIX locks. All users of a file must lock it in the same way. */
static void register_vfs(void)
{
    unix_vfs = sqlite3_vfs_find("unix");
    if (unix_vfs == NULL)
        return;
    bounded_vfs = *unix_vfs;
    bounded_vfs.pNext = NULL;
    bounded_vfs.zName = "holdfast";
    bounded_vfs.xSleep = sleep_within;
    bounded_vfs.xOpen = open_file;
    registered = sqlite3_vfs_register(&bounded_vfs, 0) == SQLITE_OK;
    if (registered && hf__os_reuses_blocks())
        replace_calls();
}

/* SQLite may stay loaded after this library is unloaded. */
__attribute__((destructor)) static void unregister_vfs(void)
{
    if (!registered)
        return;
    replace_call("ftruncate", (sqlite3_syscall_ptr)truncate_file, (sqlite3_syscall_ptr)unix_truncate);
    replace_call("unlink", (sqlite3_syscall_ptr)unlink_file, (sqlite3_syscall_ptr)unix_unlink);
    sqlite3_vfs_unregister(&bounded_vfs);
}

const char *hf__vfs_name(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, register_vfs);
    return registered ? bounded_vfs.zName : NULL;
}

void hf__vfs_sleep_until(int64_t until_us)
{
    deadline_us = until_us;
}

void hf__vfs_set_opening(const hf__sqlite_path *path)
{
    opening = path;
}

void hf__vfs_set_closing(const hf__sqlite_path *path)
{
    closing = path;
}

/* SPDX-License-Identifier: MIT */
/* See vfs.h. */
#include "stores/sqlite/files/vfs.h"

#include <pthread.h>
#include <sqlite3.h>
#include <stdbool.h>
#include <time.h>

#include "base/time/clock.h"

static _Thread_local int64_t deadline_us;
static sqlite3_vfs           bounded_vfs;
static bool                  registered;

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

/* Builds on "unix", which uses POSIX locks. All users of a file must lock it in the same way. */
static void register_vfs(void)
{
    const sqlite3_vfs *unix_vfs = sqlite3_vfs_find("unix");

    if (unix_vfs == NULL)
        return;
    bounded_vfs = *unix_vfs;
    bounded_vfs.pNext = NULL;
    bounded_vfs.zName = "holdfast";
    bounded_vfs.xSleep = sleep_within;
    registered = sqlite3_vfs_register(&bounded_vfs, 0) == SQLITE_OK;
}

/* SQLite may stay loaded after this library is unloaded. */
__attribute__((destructor)) static void unregister_vfs(void)
{
    if (registered)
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

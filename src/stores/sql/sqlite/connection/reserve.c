/* SPDX-License-Identifier: MIT */
/* See reserve.h. */
#include "stores/sql/sqlite/connection/reserve.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/error.h"
#include "base/time/clock.h"
#include "stores/sql/sqlite/connection/query.h"
#include "stores/sql/sqlite/files/space.h"

#define FILL_TO (768 << 10)
#define FILL_BELOW (512 << 10)
#define RECOVERIES 16 /* other writers may fill the log again first */

int hf__reserve_left(hf__conn *conn, int64_t *bytes, hf_error *err)
{
    sqlite3_stmt *statement = conn->reserve.count_free;
    int           result = sqlite3_step(statement);

    *bytes = result == SQLITE_ROW ? sqlite3_column_int64(statement, 0) * conn->reserve.page_size : 0;
    sqlite3_reset(statement);
    return result == SQLITE_ROW ? HF_OK : hf__conn_fail(conn, result, err);
}

/* A deleted row leaves free pages, unless the file was set to give them back at each commit. */
static int fill(hf__conn *conn, hf_error *err)
{
    char vacuum[8], sql[160];
    int  status = hf__conn_query(conn, "PRAGMA auto_vacuum", vacuum, sizeof vacuum, err);

    if (status != HF_OK || strcmp(vacuum, "1") == 0)
        return status;
    snprintf(sql, sizeof sql,
             "INSERT INTO holdfast_meta (key, value) VALUES ('reserve', zeroblob(%d));"
             "DELETE FROM holdfast_meta WHERE key = 'reserve'",
             FILL_TO);
    conn->reserve.unallocated = true;
    return hf__conn_exec(conn, sql, err);
}

static int refuse(const hf__conn *conn, hf_error *err)
{
    hf__fail(err, HF_EEXHAUSTED,
             "the disk of the lock database %s is full, and the rest of its reserve is for locks that are held; free "
             "some space",
             conn->path->text);
    if (err != NULL)
        err->sys = ENOSPC;
    return HF_EEXHAUSTED;
}

int hf__reserve_require(hf__conn *conn, int64_t bytes, hf_error *err)
{
    int64_t left;
    int     status = hf__reserve_left(conn, &left, err);

    if (status != HF_OK || left >= FILL_BELOW)
        return status;
    if (hf__space_allows_reserve(conn->path, FILL_TO))
        return fill(conn, err);
    return left >= bytes || hf__space_is_free(conn->path, bytes - left) ? HF_OK : refuse(conn, err);
}

int hf__reserve_open(hf__conn *conn, hf_error *err)
{
    hf__reserve *reserve = &conn->reserve;
    char         size[16];
    int          status = hf__conn_query(conn, "PRAGMA page_size", size, sizeof size, err);

    if (status != HF_OK)
        return status;
    reserve->page_size = strtoll(size, NULL, 10);
    if (reserve->page_size == 0) /* SQLite could not allocate the text */
        return hf__conn_fail(conn, SQLITE_NOMEM, err);
    if (reserve->count_free == NULL &&
        sqlite3_prepare_v2(conn->db, "PRAGMA freelist_count", -1, &reserve->count_free, NULL) != SQLITE_OK)
        return hf__conn_fail(conn, sqlite3_extended_errcode(conn->db), err);
    return hf__reserve_require(conn, 0, err);
}

void hf__reserve_close(hf__reserve *reserve)
{
    sqlite3_finalize(reserve->count_free);
}

void hf__reserve_allocate(hf__conn *conn)
{
    int logged, copied;

    if (conn->reserve.unallocated &&
        sqlite3_wal_checkpoint_v2(conn->db, "main", SQLITE_CHECKPOINT_PASSIVE, &logged, &copied) == SQLITE_OK)
        conn->reserve.unallocated = copied < logged;
}

/* SQLite does not call the busy handler while another client runs a checkpoint. */
static bool restart_log(hf__conn *conn)
{
    const struct timespec pause = {.tv_nsec = 2000000};

    for (;;) {
        int result = sqlite3_wal_checkpoint_v2(conn->db, "main", SQLITE_CHECKPOINT_RESTART, NULL, NULL);
        if ((result & 0xff) != SQLITE_BUSY || hf__now_us() >= conn->deadline_us)
            return result == SQLITE_OK;
        nanosleep(&pause, NULL);
    }
}

/* SQLite reports an exceeded quota as a failed write. */
bool hf__reserve_recover(hf__conn *conn, const hf_error *failure, int *tries)
{
    int  result = failure->sys;
    bool full = result == SQLITE_FULL || result == SQLITE_IOERR_WRITE || result == SQLITE_IOERR_SHMSIZE;

    return failure->status == HF_EEXHAUSTED && full && ++*tries <= RECOVERIES && restart_log(conn);
}

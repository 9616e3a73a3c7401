/* SPDX-License-Identifier: MIT */
/* The SQLite connection. See conn.h. */
#include "stores/sql/sqlite/connection/conn.h"

#include <string.h>
#include <time.h>

#include "base/error.h"
#include "base/os/system.h"
#include "base/time/clock.h"
#include "stores/sql/sqlite/connection/dialect.h"
#include "stores/sql/sqlite/connection/meta.h"
#include "stores/sql/sqlite/connection/query.h"
#include "stores/sql/sqlite/connection/reserve.h"
#include "stores/sql/sqlite/files/spares.h"
#include "stores/sql/sqlite/files/vfs.h"

#define ROLLBACKS 3 /* tries in a row; the next operation tries again */

/* checkpoint_fullfsync matters only on macOS; see hf__os_flush_drive(). */
#define SETTINGS                                                                                                       \
    "PRAGMA synchronous = NORMAL; PRAGMA checkpoint_fullfsync = ON; PRAGMA trusted_schema = OFF; "                     \
    "PRAGMA cell_size_check = ON"

static const char *const control_texts[HF__CONN_CONTROLS] = {"BEGIN IMMEDIATE", "BEGIN", "COMMIT", "ROLLBACK"};

/* SQLite's busy handler. */
static int keep_waiting(void *arg, int count)
{
    hf__conn *conn = arg;

    return hf__write_queue_wait(&conn->write_queue, count, conn->deadline_us);
}

static int step_control(hf__conn *conn, enum hf__conn_control which, hf_error *err)
{
    int result = sqlite3_step(conn->control[which]);

    if (result != SQLITE_DONE)
        result = sqlite3_extended_errcode(conn->db);
    sqlite3_reset(conn->control[which]);
    return result == SQLITE_DONE ? HF_OK : hf__conn_fail(conn, result, err);
}

static void end_write(hf__conn *conn)
{
    if (conn->writes)
        hf__write_queue_leave(&conn->write_queue);
    conn->writes = false;
}

/* A rollback can itself run out of memory. It is retried, because an open transaction blocks all other clients. */
static void conn_rollback(void *arg)
{
    hf__conn *conn = arg;

    for (int tries = 0; tries < ROLLBACKS && !sqlite3_get_autocommit(conn->db); tries++)
        step_control(conn, HF__CONN_ROLLBACK, NULL);
    end_write(conn);
}

/* Verifies the files inside the transaction, so that the check is still fresh when the decision is made. */
static int conn_begin(void *arg, bool write, int64_t deadline_us, hf_error *err)
{
    hf__conn *conn = arg;
    int       status;

    conn->deadline_us = deadline_us;
    hf__vfs_sleep_until(deadline_us);
    conn_rollback(conn);
    if (write)
        hf__write_queue_enter(&conn->write_queue, deadline_us);
    conn->writes = write;
    status = step_control(conn, write ? HF__CONN_BEGIN_WRITE : HF__CONN_BEGIN_READ, err);
    if (status != HF_OK) {
        end_write(conn);
        return status;
    }
    status = hf__sqlite_path_same(conn->path, err);
    if (status == HF_OK)
        status = hf__wal_files_same(conn->wal_files, err);
    if (status != HF_OK)
        conn_rollback(conn);
    return status;
}

static int conn_commit(void *arg, hf_error *err)
{
    int status = step_control(arg, HF__CONN_COMMIT, err);

    if (status != HF_OK) {
        conn_rollback(arg);
        return status;
    }
    end_write(arg);
    hf__reserve_allocate(arg);
    return HF_OK;
}

static int conn_require_room(void *arg, int64_t bytes, hf_error *err)
{
    return hf__reserve_require(arg, bytes, err);
}

/* Syncs the write-ahead log. If a checkpoint has reset the log since the commit, it has synced the database. */
static int conn_sync(void *arg, hf_error *err)
{
    hf__conn     *conn = arg;
    sqlite3_file *log = NULL;
    int           result = sqlite3_file_control(conn->db, "main", SQLITE_FCNTL_JOURNAL_POINTER, &log);

    if (result == SQLITE_OK)
        result = log->pMethods->xSync(log, SQLITE_SYNC_NORMAL);
    if (result == SQLITE_OK && !hf__os_flush_drive(conn->wal_files[0].folder_fd))
        result = SQLITE_IOERR_FSYNC;
    return result == SQLITE_OK ? HF_OK : hf__conn_fail(conn, result, err);
}

static int conn_now(void *arg, int64_t *now_us, hf_error *err)
{
    (void)arg;
    (void)err;
    *now_us = hf__now_us();
    return HF_OK;
}

static int conn_ticket(void *arg, const char *name, size_t len, int64_t above, int64_t *ticket, hf_error *err)
{
    (void)name;
    (void)len;
    return hf__meta_ticket(arg, above, ticket, err);
}

static int bind_value(sqlite3_stmt *statement, int i, const hf__sql_value *value)
{
    switch (value->type) {
    case HF__SQL_NUMBER:
        return sqlite3_bind_int64(statement, i, value->number);
    case HF__SQL_TEXT:
        return sqlite3_bind_text(statement, i, value->bytes, (int)value->len, SQLITE_STATIC);
    default:
        return sqlite3_bind_blob(statement, i, value->bytes, (int)value->len, SQLITE_STATIC);
    }
}

static void read_columns(sqlite3_stmt *statement, hf__sql_value *columns, int count)
{
    for (int i = 0; i < count; i++) {
        hf__sql_value *column = &columns[i];
        if (sqlite3_column_type(statement, i) == SQLITE_INTEGER) {
            *column = HF__NUMBER(sqlite3_column_int64(statement, i));
            column->bytes = "";
            continue;
        }
        const void *bytes = sqlite3_column_type(statement, i) == SQLITE_TEXT
                                ? (const void *)sqlite3_column_text(statement, i)
                                : sqlite3_column_blob(statement, i);
        *column = HF__BYTES(bytes != NULL ? bytes : "", (size_t)sqlite3_column_bytes(statement, i));
    }
}

#define COLUMNS_MAX 20

static int step_rows(sqlite3_stmt *statement, hf__sql_row_fn *row, void *arg)
{
    hf__sql_value columns[COLUMNS_MAX];
    int           count = sqlite3_column_count(statement), result;

    while ((result = sqlite3_step(statement)) == SQLITE_ROW) {
        if (row == NULL)
            continue;
        read_columns(statement, columns, count);
        if (!row(arg, columns, count))
            return SQLITE_DONE;
    }
    return result;
}

static int prepare(hf__conn *conn, const char *text, sqlite3_stmt **statement, hf_error *err)
{
    if (sqlite3_prepare_v3(conn->db, text, -1, SQLITE_PREPARE_PERSISTENT, statement, NULL) == SQLITE_OK)
        return HF_OK;
    return hf__conn_fail(conn, sqlite3_extended_errcode(conn->db), err);
}

static int conn_run(void *arg, int number, const hf__sql_value *args, int count, hf__sql_row_fn *row, void *row_arg,
                    int64_t *changed, hf_error *err)
{
    hf__conn     *conn = arg;
    int           status = conn->statements[number] != NULL
                               ? HF_OK
                               : prepare(conn, hf__sqlite_statements[number], &conn->statements[number], err);
    sqlite3_stmt *statement = conn->statements[number];
    int           result = SQLITE_OK;

    if (status != HF_OK)
        return status;
    for (int i = 0; i < count && result == SQLITE_OK; i++)
        result = bind_value(statement, i + 1, &args[i]);
    if (result == SQLITE_OK)
        result = step_rows(statement, row, row_arg);
    if (result != SQLITE_DONE)
        result = sqlite3_extended_errcode(conn->db);
    if (result == SQLITE_DONE && changed != NULL)
        *changed = sqlite3_changes(conn->db);
    sqlite3_reset(statement);
    return result == SQLITE_DONE ? HF_OK : hf__conn_fail(conn, result, err);
}

const hf__txn_conn_ops hf__conn_ops = {
    .begin = conn_begin,
    .commit = conn_commit,
    .rollback = conn_rollback,
    .sync = conn_sync,
    .require_room = conn_require_room,
    .now = conn_now,
    .ticket = conn_ticket,
    .run = conn_run,
};

static int prepare_common(hf__conn *conn, hf_error *err)
{
    int status = HF_OK;

    for (int i = 0; i < HF__SQL_DETACH && status == HF_OK; i++)
        status = prepare(conn, hf__sqlite_statements[i], &conn->statements[i], err);
    return status;
}

/* SQLite does not call the busy handler for this switch. */
static int switch_to_wal(hf__conn *conn, char *mode, size_t size, hf_error *err)
{
    const struct timespec pause = {.tv_nsec = 2000000};
    int                   status;

    while ((status = hf__conn_query(conn, "PRAGMA journal_mode = WAL", mode, size, err)) == HF_EUNREACHABLE &&
           hf__now_us() < conn->deadline_us)
        nanosleep(&pause, NULL);
    return status;
}

/* The SQLite of macOS would keep the -wal file after the last close. spares.h says what harm that does. */
static void drop_wal_at_close(hf__conn *conn)
{
    int persists = 0;

    sqlite3_file_control(conn->db, "main", SQLITE_FCNTL_PERSIST_WAL, &persists);
}

/* In WAL mode, readers and the writer do not block each other, and a commit needs no fsync. A power failure may lose
 * the newest grants, but it also ends their holders, which run on this machine. */
static int set_up(hf__conn *conn, hf_error *err)
{
    char mode[16];
    int  status = HF_OK;

    drop_wal_at_close(conn);
    hf__spares_clear_way(conn->path, conn->db);
    for (int i = 0; i < HF__CONN_CONTROLS && status == HF_OK; i++)
        status = prepare(conn, control_texts[i], &conn->control[i], err);
    if (status == HF_OK)
        status = hf__conn_query(conn, "PRAGMA journal_mode", mode, sizeof mode, err);
    if (status == HF_OK && strcmp(mode, "wal") != 0)
        status = switch_to_wal(conn, mode, sizeof mode, err);
    if (status != HF_OK)
        return status;
    if (strcmp(mode, "wal") != 0)
        return hf__fail(err, HF_EREFUSED, "the lock database %s cannot be switched to WAL mode (it is in %s mode)",
                        conn->path->text, mode);
    status = hf__conn_exec(conn, SETTINGS, err);
    if (status == HF_OK)
        status = hf__meta_open(conn, err);
    if (status == HF_OK)
        status = prepare_common(conn, err);
    return status == HF_OK ? hf__wal_files_open(conn->wal_files, conn->path, err) : status;
}

int hf__conn_open(hf__conn *conn, const hf__sqlite_path *path, int64_t deadline_us, hf_error *err)
{
    int result, status;

    memset(conn, 0, sizeof *conn);
    hf__wal_files_init(conn->wal_files);
    conn->path = path;
    conn->deadline_us = deadline_us;
    hf__vfs_sleep_until(deadline_us);
    conn->write_queue.seed = (unsigned)hf__now_us();
    result = sqlite3_open_v2(path->text, &conn->db,
                             SQLITE_OPEN_READWRITE | SQLITE_OPEN_NOMUTEX | SQLITE_OPEN_NOFOLLOW | SQLITE_OPEN_EXRESCODE,
                             hf__vfs_name());
    if (result == SQLITE_OK) {
        sqlite3_busy_handler(conn->db, keep_waiting, conn);
        status = hf__sqlite_path_same(path, err);
        hf__vfs_set_opening(path);
        if (status == HF_OK)
            status = set_up(conn, err);
        hf__vfs_set_opening(NULL);
    } else {
        status = hf__conn_fail(conn, result, err);
    }
    if (status == HF_OK)
        hf__spares_grow_wal(path);
    else
        hf__conn_close(conn);
    return status;
}

void hf__conn_close(hf__conn *conn)
{
    for (int i = 0; i < HF__CONN_CONTROLS; i++)
        sqlite3_finalize(conn->control[i]);
    for (int i = 0; i < HF__SQL_STATEMENTS; i++)
        sqlite3_finalize(conn->statements[i]);
    hf__meta_close(&conn->meta);
    hf__reserve_close(&conn->reserve);
    hf__write_queue_close(&conn->write_queue);
    hf__wal_files_close(conn->wal_files);
    hf__vfs_set_closing(conn->path);
    sqlite3_close(conn->db);
    hf__vfs_set_closing(NULL);
    memset(conn, 0, sizeof *conn);
    hf__wal_files_init(conn->wal_files);
}

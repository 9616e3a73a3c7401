/* SPDX-License-Identifier: MIT */
/* See check.h. */
#include "stores/sql/sqlite/check.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/futex.h"
#include "base/os/system.h"
#include "stores/shared/findings.h"
#include "stores/sql/sqlite/connection/query.h"
#include "stores/sql/sqlite/connection/reserve.h"

#define WAL_LARGE (INT64_C(64) << 20)
#define FREE_SPACE_LOW (INT64_C(16) << 20)

static bool keep_finding(const hf_finding *finding, void *arg)
{
    hf__sqlite_findings *kept = arg;

    kept->items[kept->count++] = *finding;
    return kept->count < sizeof kept->items / sizeof kept->items[0];
}

/* The URL's mode= and group= do not change an existing file. */
static void check_group(const hf__sqlite_path *path, const struct stat *st, hf__findings *findings)
{
    bool other_group = path->group != (gid_t)-1 && path->group != st->st_gid;

    if (other_group || (path->mode & S_IRWXG & ~st->st_mode) != 0)
        hf__report(findings, HF_DANGER, "group",
                   "the file was not created with this URL's mode= and group=; use chgrp and chmod g+rwX on it and on "
                   "the files beside it");
}

static void check_file(const hf__conn *conn, hf__findings *findings)
{
    const hf__sqlite_path *path = conn->path;
    struct stat            st;
    hf__file_system        fs;

    hf__report(findings, HF_FINE, "file", "%.250s", path->text);
    if (stat(path->text, &st) == 0) {
        bool all = (st.st_mode & S_IWOTH) != 0;
        hf__report(findings,
                   all                      ? HF_DANGER
                   : (st.st_mode & S_IROTH) ? HF_NOTABLE
                                            : HF_FINE,
                   "rights", "mode %04o, owner %u, group %u%s", (unsigned)(st.st_mode & 07777), (unsigned)st.st_uid,
                   (unsigned)st.st_gid,
                   all                      ? ": any user can take and break locks; run chmod o-rw on the file"
                   : (st.st_mode & S_IROTH) ? ": any user can read the names"
                                            : "");
        check_group(path, &st, findings);
    }
    if (hf__os_file_system(path->text, &fs) == 0) {
        int64_t left = fs.free_bytes;
        hf__report(findings, fs.local ? HF_FINE : HF_DANGER, "file system", "%s",
                   fs.local ? fs.type : "not known to be local: locks may not exclude each other; use a local disk");
        hf__report(findings, left < FREE_SPACE_LOW ? HF_DANGER : HF_FINE, "free space", "%lld MiB%s",
                   (long long)(left >> 20),
                   left < FREE_SPACE_LOW ? ": on a full disk, only the reserve is left; free some space" : "");
    }
}

static void check_wal(const hf__conn *conn, hf__findings *findings)
{
    char        wal[PATH_MAX + 8];
    struct stat st;

    snprintf(wal, sizeof wal, "%s-wal", conn->path->text);
    if (stat(wal, &st) != 0)
        return;
    hf__report(findings, st.st_size > WAL_LARGE ? HF_NOTABLE : HF_FINE, "write-ahead log", "%lld KiB%s",
               (long long)(st.st_size >> 10),
               st.st_size > WAL_LARGE ? ": a long-running or stopped reader prevents checkpoints" : "");
}

static int check_reserve(hf__conn *conn, hf__findings *findings, hf_error *err)
{
    int64_t left;
    int     status = hf__reserve_left(conn, &left, err);
    bool    low = left < HF__ROOM_FOR_ONCE;

    if (status == HF_OK)
        hf__report(findings, low ? HF_NOTABLE : HF_FINE, "reserve", "%lld KiB for locks and marks%s",
                   (long long)(left >> 10), low ? ": on a full disk, new names are refused" : "");
    return status;
}

static void check_fifo(const hf__fifos *fifos, hf__findings *findings)
{
    if (fifos->self.inode == 0)
        hf__report(findings, HF_DANGER, "inodes",
                   "none left: waiters poll, and a dead holder's locks last until their leases end; delete some files");
}

static int check_pragmas(hf__conn *conn, hf__findings *findings, hf_error *err)
{
    char text[32];
    int  status = hf__conn_query(conn, "PRAGMA journal_mode", text, sizeof text, err);

    if (status != HF_OK)
        return status;
    hf__report(findings, strcmp(text, "wal") != 0 ? HF_NOTABLE : HF_FINE, "journal mode", "%s", text);
    status = hf__conn_query(conn, "PRAGMA synchronous", text, sizeof text, err);
    if (status != HF_OK)
        return status;
    hf__report(findings, strcmp(text, "0") == 0 ? HF_NOTABLE : HF_FINE, "synchronous", "%s",
               strcmp(text, "1") == 0
                   ? "normal: a power failure may undo the newest grants, whose holders ran on this machine"
                   : text);
    return HF_OK;
}

static int check_claims(hf__conn *conn, const hf__fifos *fifos, hf__findings *findings, hf_error *err)
{
    char         text[32];
    hf__liveness dead[16];
    size_t       count;
    int          status = hf__conn_query(conn, "SELECT count(*) FROM holdfast_claim", text, sizeof text, err);

    if (status != HF_OK)
        return status;
    hf__report(findings, HF_FINE, "claims", "%s held or waiting, including ended ones that are not yet removed", text);
    count = hf__fifos_dead(fifos, dead, sizeof dead / sizeof dead[0]);
    hf__report(findings, HF_FINE, "dead clients", "%zu%s not yet removed; the next open removes them", count,
               count == sizeof dead / sizeof dead[0] ? " or more" : "");
    hf__report(findings, HF_FINE, "boot", "%.36s", conn->meta.boot);
    return HF_OK;
}

bool hf__sqlite_has_reset_bug(int version)
{
    bool fixed_in_its_series = (version >= 3044006 && version < 3045000) || (version >= 3050007 && version < 3051000);

    return version >= 3007000 && version < 3051003 && !fixed_in_its_series;
}

/* The version number does not show fixes that a distribution has backported. */
static void check_library(hf__findings *findings)
{
    if (hf__sqlite_has_reset_bug(sqlite3_libversion_number()))
        hf__report(
            findings, HF_NOTABLE, "SQLite",
            "%s: unless your distribution has added the fix of 3.51.3, many writers may, very rarely, damage the file; "
            "see https://sqlite.org/wal.html#walresetbug",
            sqlite3_libversion());
    else
        hf__report(findings, HF_FINE, "SQLite", "%s", sqlite3_libversion());
}

static void check_write_queue(hf__findings *findings)
{
    if (!hf__shared_futex_exists())
        hf__report(findings, HF_NOTABLE, "write queue",
                   "none in this build: among hundreds of busy processes, some may starve until their server timeout");
}

int hf__sqlite_check(hf__conn *conn, const hf__fifos *fifos, int64_t deadline_us, hf__sqlite_findings *kept,
                     hf_error *err)
{
    hf__findings findings = {.each = keep_finding, .arg = kept};
    int          status;

    kept->count = 0;
    status = hf__conn_ops.begin(conn, false, deadline_us, err);
    if (status != HF_OK)
        return status;
    check_file(conn, &findings);
    check_fifo(fifos, &findings);
    status = check_reserve(conn, &findings, err);
    check_wal(conn, &findings);
    check_write_queue(&findings);
    if (status == HF_OK)
        status = check_pragmas(conn, &findings, err);
    if (status == HF_OK)
        status = check_claims(conn, fifos, &findings, err);
    if (status == HF_OK)
        check_library(&findings);
    hf__conn_ops.rollback(conn);
    return status;
}

void hf__sqlite_findings_deliver(const hf__sqlite_findings *findings, hf_request *request)
{
    for (size_t i = 0; i < findings->count; i++) {
        if (!request->check.finding(&findings->items[i], request->check.arg))
            return;
    }
}

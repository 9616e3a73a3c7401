/* SPDX-License-Identifier: MIT */
#include "driver.h"

#include <err.h>
#include <holdfast/sqlite3.h>
#include <string.h>

const char *const driver_placeholders[2] = {"?", "?"};

hf_db driver_connect(const char *url, const char *charset)
{
    sqlite3 *db;

    (void)charset;
    if (sqlite3_open(url + strlen("sqlite://"), &db) != SQLITE_OK)
        errx(1, "%s", sqlite3_errmsg(db));
    sqlite3_exec(db, "PRAGMA synchronous = OFF", NULL, NULL, NULL);
    return hf_sqlite3(db);
}

void driver_close(hf_db db)
{
    sqlite3_finalize(sqlite3_next_stmt(db.connection, NULL));
    sqlite3_close(db.connection);
}

const char *driver_send(hf_db db, const char *sql)
{
    return sqlite3_exec(db.connection, sql, NULL, NULL, NULL) == SQLITE_OK ? NULL : sqlite3_errmsg(db.connection);
}

void driver_leave_unread(hf_db db)
{
    sqlite3_stmt *statement;

    sqlite3_prepare_v2(db.connection, "SELECT 1", -1, &statement, NULL);
    sqlite3_step(statement);
}

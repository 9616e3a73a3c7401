/* SPDX-License-Identifier: MIT */
/*
 * The SQLite store in a new file. Workers may be stopped inside a transaction. In addition, another program holds
 * the write lock, keeps an old snapshot open, or checkpoints the log.
 */
#include <limits.h>
#include <stdio.h>

#include <sqlite3.h>

#include "bed.h"

static char     path[PATH_MAX];
static sqlite3 *writer, *reader;

static bool begin(const bed_order *order, bed_place *place)
{
    snprintf(path, sizeof(path), "%s/locks.db", order->folder);
    return bed_url(place->url, order, "sqlite://%s", path);
}

/* Opens a connection and runs the SQL on it. Returns NULL on failure. */
static sqlite3 *stranger(const char *sql, int busy_ms)
{
    sqlite3 *db = NULL;

    if (sqlite3_open_v2(path, &db, SQLITE_OPEN_READWRITE, NULL) == SQLITE_OK &&
        sqlite3_busy_timeout(db, busy_ms) == SQLITE_OK && sqlite3_exec(db, sql, NULL, NULL, NULL) == SQLITE_OK)
        return db;
    sqlite3_close(db);
    return NULL;
}

static bool writer_strike(const blow *b)
{
    (void)b;
    if (!writer)
        writer = stranger("BEGIN IMMEDIATE", 1000);
    else
        return false;
    return writer != NULL;
}

static void writer_heal(const blow *b)
{
    (void)b;
    sqlite3_close(writer); /* rolls back */
    writer = NULL;
}

static bool reader_strike(const blow *b)
{
    (void)b;
    if (reader)
        return false;
    reader = stranger("BEGIN; SELECT count(*) FROM holdfast_claim", 1000);
    return reader != NULL;
}

static void reader_heal(const blow *b)
{
    (void)b;
    sqlite3_close(reader);
    reader = NULL;
}

static bool checkpoint_strike(const blow *b)
{
    static const char *const how[] = {"PRAGMA wal_checkpoint(PASSIVE)", "PRAGMA wal_checkpoint(RESTART)",
                                      "PRAGMA wal_checkpoint(TRUNCATE)"};
    sqlite3                 *db = stranger(how[b->n[0] % 3], 300);

    sqlite3_close(db);
    return db != NULL;
}

static int column_take(void *arg, int count, char **values, char **names)
{
    (void)count;
    (void)names;
    return sscanf(values[0], "%d", (int *)arg) != 1;
}

static int ask(sqlite3 *db, const char *sql)
{
    int value = -1;

    return sqlite3_exec(db, sql, column_take, &value, NULL) == SQLITE_OK ? value : -1;
}

/* Counts claims, including the expired ones that hf_list() omits, and checks the file's integrity. */
static int traces(void)
{
    sqlite3 *db = stranger("SELECT 1", 5000);
    int      claims = db ? ask(db, "SELECT count(*) FROM holdfast_claim") : -1;
    int      sound = db ? ask(db, "SELECT count(*) FROM pragma_integrity_check WHERE integrity_check='ok'") : 0;

    sqlite3_close(db);
    if (claims != 0 || sound != 1)
        fprintf(stderr, "sqlite: %d claims left, integrity check %s\n", claims, sound == 1 ? "passed" : "FAILED");
    return (claims != 0) + (sound != 1);
}

static const bed_fault faults[] = {
    {"writer", 3, 1500, writer_strike, writer_heal, "another program holds the write lock for up to 1.5 s"},
    {"snapshot", 2, 3000, reader_strike, reader_heal, "another program reads one snapshot for up to 3 s"},
    {"checkpoint", 3, 0, checkpoint_strike, NULL, "another program moves the log into the database"},
    {.name = NULL},
};

const bed bed_sqlite = {
    .name = "sqlite",
    .about = "a new database in a file",
    .pace_ms = 700,
    .calm_ms = 300,
    .faults = faults,
    .begin = begin,
    .traces = traces,
};

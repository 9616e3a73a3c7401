/* SPDX-License-Identifier: MIT */
/* The guards in a file of SQLite. */
#include <sqlite3.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "doctor/shared/definitions.h"
#include "doctor/shared/grant.h"

#define COLUMNS_MAX 3

/* The triggers of 0.6.0 and of 0.9.0, which an installation keeps. They differ only in the words of LK002. */
static const char reworded[] = "\nholdfast_guard 9ece7fc91fdd30cd\nholdfast_join dead098ad64c1205"
                               "\nholdfast_guard 067fda4cc9bc5980\nholdfast_join 34ba3dec8d67a8b6";

typedef struct receiver {
    hf__sql_row_fn *row;
    void           *arg;
} receiver;

static int pass_row(void *arg, int count, char **texts, char **names)
{
    const receiver *to = arg;
    hf__sql_value   columns[COLUMNS_MAX];
    int             used;

    (void)names;
    for (used = 0; used < count && used < COLUMNS_MAX; used++)
        columns[used] = HF__TEXT(texts[used] != NULL ? texts[used] : "");
    to->row(to->arg, columns, used);
    return 0;
}

static int fail(hf__exam *exam, int status, const char *path)
{
    return hf__fail(&exam->err, status, "the database %s: %s", path, sqlite3_errmsg(exam->conn));
}

static int query(hf__exam *exam, const char *sql, hf__sql_row_fn *row, void *arg)
{
    int code = sqlite3_exec(exam->conn, sql, row != NULL ? pass_row : NULL, &(receiver){row, arg}, NULL);

    bool is_refused = code == SQLITE_ERROR || code == SQLITE_CONSTRAINT;

    exam->was_blocked = code == SQLITE_BUSY;
    if (code == SQLITE_OK)
        return HF_OK;
    return fail(exam, is_refused ? HF_EREFUSED : HF_EUNREACHABLE, sqlite3_db_filename(exam->conn, "main"));
}

static void compare(hf__exam *exam, const hf__object *object, hf__names *missing, hf__names *altered)
{
    char sql[256], *text = NULL;

    snprintf(sql, sizeof sql,
             "SELECT substr(sql, instr(sql, name)) FROM sqlite_master WHERE type = lower('%s') AND name = '%s'",
             object->type, object->name);
    hf__exam_try(exam, sql, hf__copy_row, &text);
    if (text == NULL)
        hf__names_add(missing, object->name);
    else if (!hf__is_same_sql(object->text, text) && !hf__is_listed_sql(reworded, object->name, text))
        hf__names_add(altered, object->name);
    free(text);
}

static void check(hf__exam *exam)
{
    hf__names  missing = {0}, altered = {0}, tables = {0};
    hf__object object;

    sqlite3_busy_timeout(exam->conn, (int)exam->timeout_ms);
    if (!hf__exam_run(exam, "tables"))
        return;
    for (size_t i = 0; hf__next_object(exam->dialect, &i, &object);)
        compare(exam, &object, &missing, strcmp(object.type, "TABLE") == 0 ? &tables : &altered);
    hf__names_report(&tables, exam, HF_DANGER, "tables", "the columns were altered in", "undo that change");
    hf__report_objects(exam, &missing, &altered);
    if (sqlite3_db_readonly(exam->conn, "main"))
        hf__report(&exam->findings, HF_DANGER, "rights", "this user may not write the file; change its permissions");
    else if (missing.count + altered.count + tables.count == 0)
        hf__try_grant(exam, "try_guard");
    if (!sqlite3_get_autocommit(exam->conn)) /* the trial has failed halfway */
        hf__exam_try(exam, "ROLLBACK", NULL, NULL);
    hf__exam_run_rest(exam);
}

/* Without the right to write, SQLite opens the file for reading. It creates none. */
static void examine(hf__exam *exam, const hf_url *url)
{
    sqlite3 *db;

    if (url->path == NULL || url->path[0] == '\0' || (url->host != NULL && url->host[0] != '\0')) {
        exam->status = hf__fail(&exam->err, HF_EINVALID, "name the database's file, as in sqlite:///srv/shop.db");
        return;
    }
    int code = sqlite3_open_v2(url->path, &db, SQLITE_OPEN_READWRITE, NULL);
    exam->conn = db;
    exam->query = query;
    if (code == SQLITE_OK)
        check(exam);
    else
        exam->status = fail(exam, HF_EREFUSED, url->path);
    sqlite3_close(db);
}

const hf__doctor hf__sqlite_doctor = {"sqlite", examine};

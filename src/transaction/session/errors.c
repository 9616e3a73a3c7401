/* SPDX-License-Identifier: MIT */
#include "transaction/session/errors.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <holdfast/adapter.h>

#include "base/error.h"
#include "base/threads/process_stats.h"
#include "transaction/session/error_table.h"

enum { MYSQL_ROW_CHANGED = 1020, MYSQL_NO_ROUTINE = 1305, MYSQL_NO_DEFINER = 1449, MYSQL_REFUSALS = 31000 };
enum { SQLITE_BUSY = 5, SQLITE_NOMEM = 7, SQLITE_CONSTRAINT = 19 };

/* Keeps the message's first line. The others quote the statement. */
void hf__sql_error_set(hf__sql_error *error, const char *sqlstate, int number, const char *message)
{
    if (message == NULL || *message == '\0')
        message = "the driver gave no reason";
    error->number = number;
    snprintf(error->sqlstate, sizeof error->sqlstate, "%s", sqlstate != NULL ? sqlstate : "");
    snprintf(error->message, sizeof error->message, "%.*s", (int)strcspn(message, "\n"), message);
}

/* `prefix` is a whole SQLSTATE, or its class. */
static bool has_state(const hf__sql_error *error, const char *prefix)
{
    return strncmp(error->sqlstate, prefix, strlen(prefix)) == 0;
}

static bool is_mysql(const hf__sql_error *error, int number)
{
    return error->sqlstate[0] != '\0' && error->number == number;
}

static bool is_sqlite(const hf__sql_error *error, int primary_code)
{
    return error->sqlstate[0] == '\0' && (error->number & 0xff) == primary_code;
}

static bool says(const hf__sql_error *error, const char *words)
{
    return strstr(error->message, words) != NULL;
}

/* `code` is one of the schema's, such as LK001. SQLite has it only in the message. */
static bool is_refusal(const hf__sql_error *error, const char *code)
{
    char words[sizeof "holdfast LK001"];

    if (error->sqlstate[0] != '\0')
        return has_state(error, code) || is_mysql(error, MYSQL_REFUSALS + (int)strtol(code + strlen("LK"), NULL, 10));
    snprintf(words, sizeof words, "holdfast %s", code);
    return says(error, words);
}

/* `codes` is a list of error_table.h. MySQL's numbers have four digits. */
static bool is_among(const hf__sql_error *error, const char *const codes[])
{
    for (const char *code; (code = *codes) != nullptr; codes++) {
        if (strlen(code) == 4 ? is_mysql(error, (int)strtol(code, nullptr, 10))
                              : has_state(error, code) || (code[0] == 'L' && is_refusal(error, code)))
            return true;
    }
    return false;
}

/* MySQL has the same number for a missing routine. */
static bool is_missing_savepoint(const hf__sql_error *error)
{
    return (is_mysql(error, MYSQL_NO_ROUTINE) && says(error, "SAVEPOINT")) || has_state(error, "3B001") ||
           says(error, "no such savepoint");
}

static bool is_conflict(const hf__sql_error *error)
{
    return has_state(error, "40001") || has_state(error, "40P01") || is_mysql(error, MYSQL_ROW_CHANGED);
}

/* MySQL's routines have the same code for a rollback during a wait. */
static bool may_be_old_snapshot(const hf__sql_error *error)
{
    return error->sqlstate[0] != '\0' && is_among(error, CODES_OLD_SNAPSHOT);
}

static bool is_timeout(const hf__sql_error *error)
{
    return is_among(error, CODES_TIMEOUT) || is_sqlite(error, SQLITE_BUSY);
}

/* Whether a routine or a table of Holdfast is missing. */
static bool is_missing(const hf__sql_error *error)
{
    return says(error, "holdfast_") && !is_missing_savepoint(error) &&
           (is_among(error, CODES_MISSING_ON_POSTGRESQL) || is_among(error, CODES_MISSING_ON_MYSQL) ||
            says(error, "no such table"));
}

/* PgBouncer has one SQLSTATE for all its errors. */
bool hf__sql_error_is_lost_connection(const hf__sql_error *error)
{
    return is_among(error, CODES_LOST_CONNECTION) || (has_state(error, "08P01") && says(error, "server conn crashed"));
}

bool hf__sql_error_needs_take_over(const hf__sql_error *error, bool wait_is_over)
{
    return has_state(error, "45205") || (is_refusal(error, "LK008") && wait_is_over);
}

/* The server does not log whom it has ended. So this goes where libpq prints the same warning of PostgreSQL. */
void hf__report_take_over(const char *ended, const char *names)
{
    HF_COUNT(take_overs);
    fprintf(stderr, "holdfast: %s; this call waited for %s\n", ended, names);
}

/* Any other error may come from a pooler or from a server that is going down, after the commit has succeeded. */
static bool is_certain_refusal(const hf__sql_error *error)
{
    /* Bad data, a constraint, a failed transaction, a missing object or right, and the errors that routines raise. */
    static const char *const classes[] = {"22", "23", "25", "42", "45", "LK", "P0"};

    for (size_t i = 0; i < sizeof classes / sizeof classes[0]; i++)
        if (has_state(error, classes[i]))
            return true;
    return is_conflict(error) || is_timeout(error) || is_sqlite(error, SQLITE_CONSTRAINT);
}

static int report(const hf__sql_error *error, int status, const char *summary, hf_error *err)
{
    if (error->sqlstate[0] != '\0')
        hf__fail(err, status, "%s: %s (SQLSTATE %s)", summary, error->message, error->sqlstate);
    else
        hf__fail(err, status, "%s: %s", summary, error->message);
    err->sys = error->number;
    return status;
}

/* The server's message mentions take-over only if that applies to this wait. */
static int report_timeout(const hf__sql_error *error, hf_error *err)
{
    report(error, HF_BUSY, "the wait for another transaction has timed out", err);
    size_t len = strlen(err->text);
    if (!is_sqlite(error, SQLITE_BUSY) && !says(error, "take-over"))
        snprintf(err->text + len, sizeof err->text - len,
                 "; if that transaction is stuck, end it by hand, or let holdfast_take_over() end the silent holders "
                 "of transaction locks: see docs/operation/take-over.md");
    return HF_BUSY;
}

static int advise_lock_first(int status, hf_error *err)
{
    size_t len = strlen(err->text);

    snprintf(err->text + len, sizeof err->text - len,
             ". If it has read before this lock, take all locks in the outer call, give that call retries, or run the "
             "transaction at READ COMMITTED");
    return status;
}

int hf__sql_error_of_work(const hf__sql_error *error, hf_error *err)
{
    if (is_conflict(error))
        return report(error, HF_RETRY, "rolled back after a conflict; call again, or allow retries", err);
    if (has_state(error, "LK011"))
        return report(error, HF_ETRANSACTION, "the database has refused a commit", err);
    if (has_state(error, HF_SQLSTATE_NO_MEMORY) || is_sqlite(error, SQLITE_NOMEM))
        return report(error, HF_EEXHAUSTED, "a statement has failed", err);
    return report(error, HF_EDATABASE, "a statement has failed", err);
}

int hf__sql_error_of_own(const hf__sql_error *error, hf_error *err)
{
    if (is_among(error, CODES_STALE))
        return report(error, HF_STALE, "the guard has refused this holder", err);
    if (is_timeout(error))
        return report_timeout(error, err);
    if (may_be_old_snapshot(error))
        return advise_lock_first(report(error, HF_RETRY, "start the whole transaction over", err), err);
    if (is_missing(error))
        return report(error, HF_ETRANSACTION,
                      "the schema is missing or old; its owner must call hf_install_guards(), or apply the script of "
                      "`holdfast schema --guards`",
                      err);
    if (is_among(error, CODES_DENIED) && says(error, "holdfast_"))
        return report(error, HF_ETRANSACTION, "grant this account the rights that docs/operation/schema.md lists", err);
    if (is_among(error, CODES_NEEDS_REPAIR))
        return report(error, HF_ETRANSACTION, "the schema needs a repair", err);
    if (is_mysql(error, MYSQL_NO_DEFINER))
        return report(error, HF_ETRANSACTION, "create the definer, and grant it rights on this database", err);
    if (is_refusal(error, "LK003"))
        return says(error, "this key has no open mark")
                   ? report(error, HF_ETRANSACTION, "the transaction has ended too early", err)
                   : report(error, HF_EINVALID, "the database has refused an argument", err);
    if (is_among(error, CODES_READ_ONLY))
        return report(error, HF_ETRANSACTION, "the transaction is read-only; use a writable one, on the primary", err);
    if (has_state(error, "25P02"))
        return report(error, HF_ETRANSACTION, "the work has ignored the error of a statement", err);
    if (is_refusal(error, "LK004") || is_refusal(error, "LK010") || is_missing_savepoint(error) ||
        has_state(error, "25000"))
        return report(error, HF_ETRANSACTION, "the transaction has ended too early", err);
    return hf__sql_error_of_work(error, err);
}

int hf__sql_error_of_install(const hf__sql_error *error, hf_error *err)
{
    if (is_among(error, CODES_MAY_NOT_INSTALL))
        return report(error, HF_ETRANSACTION, "cannot install the schema; its owner must do that, on the primary", err);
    return hf__sql_error_of_own(error, err);
}

int hf__sql_error_of_commit(const hf__sql_error *error, hf_error *err)
{
    if (is_certain_refusal(error))
        return hf__sql_error_of_own(error, err);
    return report(error, HF_EINDOUBT, "the commit may or may not have succeeded", err);
}

static int report_lock(const hf__sql_error *error, int status, const char *names, const char *reason, hf_error *err)
{
    char summary[sizeof err->text / 2];

    snprintf(summary, sizeof summary, "cannot lock %s: %s", names, reason);
    return report(error, status, summary, err);
}

int hf__sql_error_of_lock(const hf__sql_error *error, const char *names, hf_error *err)
{
    hf__sql_error shown = *error;

    if (has_state(error, "45205")) /* the rest is advice for plain SQL */
        shown.message[strcspn(shown.message, ";")] = '\0';
    if (is_timeout(error))
        return report_lock(&shown, HF_BUSY, names, "the wait for another transaction has timed out", err);
    if (may_be_old_snapshot(error))
        return advise_lock_first(report_lock(error, HF_RETRY, names, "start the whole transaction over", err), err);
    if (is_conflict(error))
        return report_lock(&shown, HF_RETRY, names, "after this conflict, start the whole transaction over", err);
    if (is_refusal(error, "LK004"))
        return report_lock(error, HF_ETRANSACTION, names, "no transaction is open; begin one first", err);
    return hf__sql_error_of_own(error, err);
}

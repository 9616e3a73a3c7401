/* SPDX-License-Identifier: MIT */
/*
 * The guards in MySQL and MariaDB. The catalog hides what an account may not use, so only a statement's error tells a
 * missing object from a missing right. A batch that begins with SELECT also runs on a read-only server.
 */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <holdfast/guard.h>

#include "doctor/mysql/accounts.h"
#include "doctor/shared/definitions.h"
#include "doctor/shared/grant.h"
#include "doctor/shared/server.h"
#include "doctor/shared/trial.h"
#include "stores/sql/mysql/connect.h"
#include "stores/sql/mysql/survey.h"

enum {
    NO_LOGIN = 1045,
    TABLE_DENIED = 1142,
    NO_TABLE = 1146,
    NO_PROCEDURE = 1305,
    CALL_DENIED = 1370,
    NO_DEFINER = 1449
};

/* The procedures that a client calls with its own rights, without their prefix. */
static const char of_transactions[] =
    " begin end commit confirm join open close undo end_silent write_mark refuse silence sweep_for ";
static const char of_locks[] = " lock begin_work end_work ";

typedef struct procedures {
    hf__names missing, altered, outdated, newer, hidden;
    hf__names denied, denied_locks;
} procedures;

static int error_of(hf__exam *exam, const char *before, const char *name, const char *after)
{
    char sql[200];

    snprintf(sql, sizeof sql, "SELECT 1; %s %s%s", before, name, after);
    return hf__exam_try(exam, sql, NULL, NULL) ? 0 : exam->err.sys;
}

/* No procedure takes so many arguments, so none runs. */
static int error_of_call(hf__exam *exam, const char *name)
{
    return error_of(exam, "CALL", name, "(0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0)");
}

static bool is_too_old(hf__exam *exam)
{
    char *answer = NULL;

    hf__exam_try(exam, hf_guard_statement("mysql", "too_old"), hf__copy_row, &answer);
    bool is_old = answer != NULL && strstr(answer, "MySQL") != NULL;
    if (is_old)
        hf__report(&exam->findings, HF_DANGER, "tables", "%s", answer);
    free(answer);
    return is_old;
}

/* A table was lost only if the procedures are there, which an account without EXECUTE cannot tell. */
static const char *remedy_for_table(hf__exam *exam)
{
    int error = error_of_call(exam, "holdfast_refuse");

    if (error == CALL_DENIED)
        return "install the schema, which fails if the table was dropped from an earlier installation";
    return error == NO_PROCEDURE ? "install the schema" : "restore it; see docs/operation/schema.md";
}

static bool check_table_exists(hf__exam *exam, const char *name)
{
    if (error_of(exam, "SELECT 1 FROM", name, " WHERE FALSE") != NO_TABLE)
        return true;
    hf__report(&exam->findings, HF_DANGER, "tables", "%s is missing; %s", name, remedy_for_table(exam));
    return false;
}

static bool is_among(const char *name, const char *list)
{
    char word[70];

    snprintf(word, sizeof word, " %.64s ", name + strlen("holdfast_"));
    return strstr(list, word) != NULL;
}

/* A procedure without a comment has the revision 0. */
static long revision_in(const char *text)
{
    const char *words = strstr(text, "COMMENT 'revision ");

    return words != NULL ? strtol(words + strlen("COMMENT 'revision "), NULL, 10) : 0;
}

/* A label may come first. */
static const char *from_begin(const char *sql)
{
    const char *begin = strstr(sql, "BEGIN");

    return begin != NULL ? begin : sql;
}

/* The text stays NULL if the account may not see the procedure. The caller frees it. */
static void describe(hf__exam *exam, const char *name, const char *column, char **text)
{
    char sql[300];

    snprintf(sql, sizeof sql,
             "SELECT %s FROM information_schema.routines "
             "WHERE routine_schema = DATABASE() AND routine_type = 'PROCEDURE' AND routine_name = '%s'",
             column, name);
    hf__exam_try(exam, sql, hf__copy_row, text);
}

static void compare(hf__exam *exam, const hf__object *procedure, procedures *found)
{
    char *comment = NULL, *body = NULL;

    describe(exam, procedure->name, "CONCAT('COMMENT ''', routine_comment)", &comment);
    describe(exam, procedure->name, "routine_definition", &body);
    long lead = comment != NULL ? revision_in(comment) - revision_in(procedure->text) : 0;

    if (lead != 0)
        hf__names_add(lead < 0 ? &found->outdated : &found->newer, procedure->name);
    else if (body == NULL || body[0] == '\0')
        hf__names_add(&found->hidden, procedure->name);
    else if (!hf__is_same_sql(from_begin(procedure->text), from_begin(body)))
        hf__names_add(&found->altered, procedure->name);
    free(comment);
    free(body);
}

static void find_procedure(hf__exam *exam, const hf__object *procedure, procedures *found)
{
    int error = error_of_call(exam, procedure->name);

    if (error == NO_PROCEDURE)
        hf__names_add(&found->missing, procedure->name);
    else
        compare(exam, procedure, found);
    if (error == CALL_DENIED && is_among(procedure->name, of_transactions))
        hf__names_add(&found->denied, procedure->name);
    if (error == CALL_DENIED && is_among(procedure->name, of_locks))
        hf__names_add(&found->denied_locks, procedure->name);
}

static void report_schema(hf__exam *exam, const procedures *found)
{
    if (found->hidden.count + found->outdated.count + found->newer.count == 0 ||
        found->missing.count + found->altered.count > 0)
        hf__report_objects(exam, &found->missing, &found->altered);
    hf__names_report(&found->outdated, exam, HF_DANGER, "schema", "these procedures are outdated:",
                     "install the schema, or apply the script of: holdfast schema --guards --replace mysql");
    hf__names_report(&found->newer, exam, HF_NOTABLE, "schema", "a later release has changed",
                     "to check that, use its doctor");
    if (found->hidden.count > 0)
        hf__report(&exam->findings, HF_NOTABLE, "schema",
                   "this account may not read the text of %d procedures; to check that, use the account that has "
                   "installed them",
                   found->hidden.count);
}

/* Reads the setting of take-over into @silence, for checks.sql. That call runs with the rights of its definer. */
static void read_silence(hf__exam *exam)
{
    int error = error_of(exam, "CALL", "holdfast_silence", "(@silence)");

    if (error == NO_DEFINER || error == NO_LOGIN)
        hf__report(
            &exam->findings, HF_DANGER, "rights",
            "the procedures' DEFINER is missing; create that account, which an installation of the schema names");
    if (error != 0 &&
        error_of(exam, "SELECT COALESCE(MAX(seconds), 0) INTO @silence FROM", "holdfast_take_over", "") == NO_TABLE)
        error_of(exam, "SET", "@silence", " = 0");
}

static bool may_read(hf__exam *exam, const char *table)
{
    return error_of(exam, "SELECT 1 FROM", table, " WHERE FALSE") != TABLE_DENIED;
}

/* The driver's own level, READ COMMITTED, allows no write if the binary log has statements. It sends a batch that
 * begins with ROLLBACK unchanged. */
static void run_trials(hf__exam *exam, const procedures *found)
{
    hf__exam_try(exam, "ROLLBACK; SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ", NULL, NULL);
    if (!hf__try_guard(exam, "try_guard"))
        return;
    hf__try_grant(exam, "try_guard");
    if (found->denied_locks.count == 0)
        hf__try_lock(exam, "try_lock");
}

static void check_rights(hf__exam *exam, const procedures *found)
{
    hf__names_report(&found->denied, exam, HF_DANGER, "rights", "this account lacks EXECUTE on", "grant it");
    read_silence(exam);
    hf__names_report(&found->denied_locks, exam, HF_NOTABLE, "locks",
                     "for transaction locks, this account lacks EXECUTE on", "grant it");
    if (!may_read(exam, "holdfast_done"))
        hf__report(&exam->findings, HF_DANGER, "rights",
                   "this account lacks SELECT on holdfast_done; install the schema if the database is new, and grant "
                   "that right");
    else if (found->denied.count + found->missing.count + found->altered.count + found->outdated.count == 0)
        run_trials(exam, found);
}

/* A replica need not be read-only. MySQL shows its sources only to an account that may read performance_schema. */
static void check_sources(hf__exam *exam)
{
    static const char sql[] =
        "SELECT 0 /*M! + variable_value FROM information_schema.global_status WHERE variable_name = 'SLAVES_RUNNING' */"
        " /*!80000 + COUNT(*) FROM performance_schema.replication_applier_status"
        " WHERE service_state = 'ON' AND channel_name NOT LIKE 'group_replication%' */";
    int64_t sources = 0;

    if (!exam->is_read_only && hf__exam_try(exam, sql, hf__sql_number_row, &sources) && sources > 0)
        hf__report(&exam->findings, HF_NOTABLE, "replica",
                   "this server replicates from another, whose holders its guards do not exclude; name the primary");
}

static void check(hf__exam *exam)
{
    procedures found = {.missing.count = 0};
    hf__object object;

    if (is_too_old(exam))
        return;
    if (!check_table_exists(exam, "holdfast_done") || !check_table_exists(exam, "holdfast_guards") ||
        !hf__exam_run(exam, "tables"))
        return;
    for (size_t i = 0; hf__next_object(exam->dialect, &i, &object);)
        if (strcmp(object.type, "PROCEDURE") == 0)
            find_procedure(exam, &object, &found);
    report_schema(exam, &found);
    check_rights(exam, &found);
    check_sources(exam);
    hf__exam_survey(exam, hf__my_survey);
    hf__my_check_definers(exam);
    hf__exam_run_rest(exam);
    hf__my_check_sessions(exam);
    if (may_read(exam, "holdfast_guards"))
        hf__exam_run(exam, "pruning_guards");
    else
        hf__report(
            &exam->findings, HF_NOTABLE, "rights",
            "without SELECT on holdfast_guards, take-over fails, and only marks show whether pruning is overdue");
}

static void examine(hf__exam *exam, const hf_url *url)
{
    hf__my_target target = {.url = NULL};

    if ((exam->status = hf__my_target_open(&target, url, &exam->err)) != HF_OK)
        return;
    hf__exam_server(exam, &hf__mysql_driver, &target, check);
    hf__my_target_close(&target);
}

const hf__doctor hf__mysql_doctor = {"mysql", examine};

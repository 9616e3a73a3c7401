/* SPDX-License-Identifier: MIT */
/* The guards in PostgreSQL. The installation has left its revision, and a digest of the routines, in a comment. */
#include <stdlib.h>
#include <string.h>

#include <holdfast/guard.h>

#include "doctor/shared/definitions.h"
#include "doctor/shared/grant.h"
#include "doctor/shared/server.h"
#include "doctor/shared/trial.h"
#include "stores/sql/postgres/anonymous.h"
#include "stores/sql/postgres/connect.h"
#include "stores/sql/postgres/survey.h"

#define REVISION "revision CONSTANT int := "
#define RECEIPT "obj_description(oid, 'pg_proc')"
#define OF_DIGEST " FROM pg_proc WHERE oid = to_regproc('holdfast_schema_digest')"

/* Returns false if the schema is old or altered. */
static bool check_routines(hf__exam *exam)
{
    static const char revision_sql[] = "SELECT split_part(" RECEIPT ", ' ', 2)" OF_DIGEST;
    static const char digest_sql[] =
        "SELECT (split_part(" RECEIPT ", ' ', 4) = holdfast_schema_digest(pronamespace))::int" OF_DIGEST;
    int64_t ours = strtoll(strstr(hf_guard_schema(exam->dialect, 0), REVISION) + strlen(REVISION), NULL, 10);
    int64_t revision = 0, is_whole = 1;

    if (!hf__exam_ask(exam, "schema", revision_sql, hf__sql_number_row, &revision))
        return true;
    if (revision < ours)
        hf__report(&exam->findings, HF_DANGER, "schema", "the schema is older than this Holdfast; install it again");
    else if (hf__exam_ask(exam, "schema", digest_sql, hf__sql_number_row, &is_whole))
        hf__report(&exam->findings, is_whole ? HF_FINE : HF_DANGER, "schema", "%s",
                   is_whole ? "the schema is current"
                            : "a routine or a trigger was altered or dropped, perhaps by an older Holdfast; install "
                              "the schema again");
    return revision >= ours && is_whole;
}

static void check_anonymous(hf__exam *exam)
{
    char *text = NULL;

    hf__exam_ask(exam, "anonymous", HF__PG_ANONYMOUS_QUERY("holdfast_guards,holdfast_done"), hf__copy_row, &text);
    if (text != NULL)
        hf__report(&exam->findings, HF_NOTABLE, "anonymous", "%s", text);
    free(text);
}

static void check(hf__exam *exam)
{
    if (!hf__exam_run(exam, "tables"))
        return;
    bool is_current = check_routines(exam);
    hf__exam_run(exam, "schema");
    if (hf__exam_run(exam, "rights") && is_current && hf__try_guard(exam, "try_open")) {
        hf__try_grant(exam, "try_open");
        hf__try_lock(exam, "try_lock");
    }
    hf__exam_survey(exam, hf__pg_survey);
    check_anonymous(exam);
    hf__exam_run_rest(exam);
}

static void examine(hf__exam *exam, const hf_url *url)
{
    static const hf__driver driver = {.size = sizeof(hf__pg_conn),
                                      .connect = hf__pg_connect,
                                      .close = hf__pg_close,
                                      .exchange = hf__pg_exchange,
                                      .read_only_query = hf__pg_read_only_query};
    hf__pg_target           target = {.url = NULL};

    if ((exam->status = hf__pg_target_open(&target, url, HF__PG_FOR_GUARDS, exam->timeout_ms, &exam->err)) != HF_OK)
        return;
    hf__exam_server(exam, &driver, &target, check);
    hf__pg_target_close(&target);
}

const hf__doctor hf__postgresql_doctor = {"postgresql", examine};

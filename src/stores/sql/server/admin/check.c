/* SPDX-License-Identifier: MIT */
/* See check.h. */
#include "stores/sql/server/admin/check.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/time/clock.h"
#include "stores/sql/server/client/round_trip.h"
#include "stores/sql/server/driver/statements.h"
#include "stores/sql/server/locks/marks.h"

#define COUNTED_MAX 1000 /* marks; `holdfast metrics` runs this check in each scrape */

void hf__db_check_query(hf__db_check *check, const char *sql, char *text, size_t size)
{
    hf_request *request = check->request;
    int         status = hf__db_query(check->db, check->conn, sql, text, size, request->deadline_us, &request->err);

    if (status == HF_EUNREACHABLE)
        check->status = status;
}

static void query_for_survey(void *check, const char *sql, char *text, size_t size)
{
    hf__db_check_query(check, sql, text, size);
}

void hf__db_check_survey(hf__db_check *check, void (*run)(const hf__survey *survey))
{
    run(&(hf__survey){&hf__survey_of_store, &check->findings, query_for_survey, check});
}

void hf__db_check_clock(hf__db_check *check)
{
    hf__clock_probes probes = {.count = 0};
    int64_t          sent_us = hf__now_us(), server_us;
    char             text[64];

    hf__db_check_query(check, check->db->driver->dialect->statements[HF__DB_CLOCK], text, sizeof text);
    server_us = strtoll(text, NULL, 10);
    if (server_us <= 0)
        return;
    hf__clock_probes_add(&probes, sent_us, server_us);
    hf__report_clock(&check->findings, &probes, NULL);
}

void hf__db_check_claims(hf__db_check *check)
{
    char text[64];

    hf__db_check_query(check, "SELECT COUNT(*) FROM holdfast_claim", text, sizeof text);
    hf__report(&check->findings, HF_FINE, "claims", "%s in the table", text);
}

static void count_marks(hf__db_check *check, char *text, size_t size)
{
    char      sql[100];
    long long estimate;

    snprintf(sql, sizeof sql, "SELECT COUNT(*) FROM (SELECT 1 FROM holdfast_mark LIMIT %d) m", COUNTED_MAX + 1);
    hf__db_check_query(check, sql, text, size);
    if (strtoll(text, NULL, 10) <= COUNTED_MAX)
        return;
    hf__db_check_query(check, check->db->driver->dialect->statements[HF__DB_ESTIMATE_MARKS], text, size);
    estimate = strtoll(text, NULL, 10);
    if (estimate > COUNTED_MAX)
        snprintf(text, size, "about %lld", estimate);
    else
        snprintf(text, size, "more than %d", COUNTED_MAX);
}

/* A missing table is no fault, because ordinary locks do not need it. */
void hf__db_check_marks(hf__db_check *check)
{
    char count[64], none[1];

    count_marks(check, count, sizeof count);
    if (hf__db_marks_unavailable(check->conn)) {
        hf__report(&check->findings, HF_FINE, "marks",
                   "the table holdfast_mark is missing or not readable; only `once` needs it (`holdfast schema %s`)",
                   check->db->base.ops->scheme);
        return;
    }
    /* A read-only server rejects this too, and has a finding of its own. So a failure does not end the check. */
    int status = hf__db_query(check->db, check->conn, check->db->driver->dialect->statements[HF__DB_PROVE_RIGHTS], none,
                              sizeof none, check->request->deadline_us, nullptr);
    if (hf__db_marks_unavailable(check->conn))
        hf__report(
            &check->findings, HF_NOTABLE, "marks",
            "%s in the table; `once` is refused without INSERT, UPDATE and DELETE on holdfast_mark and holdfast_claim",
            count);
    else if (status != HF_OK)
        hf__report(&check->findings, HF_NOTABLE, "marks",
                   "%s in the table; the right to write them could not be tried, so check again later", count);
    else
        hf__report(&check->findings, HF_FINE, "marks", "%s in the table", count);
}

/* SPDX-License-Identifier: MIT */
/* One run of hf_check_guards(): a connection to the user's database, and the findings. It only reads. */
#ifndef HF_DOCTOR_EXAM_H
#define HF_DOCTOR_EXAM_H

#include "stores/shared/findings.h"
#include "stores/shared/sql/row.h"

typedef struct hf__exam {
    const char  *dialect;
    int64_t      timeout_ms; /* for each reply */
    hf__findings findings;
    int          status; /* HF_OK until the connection has failed; no query is sent after that */
    hf_error     err;    /* of the last query */
    void        *conn;

    /* Returns HF_EREFUSED if the database refuses only this statement. */
    int (*query)(struct hf__exam *exam, const char *sql, hf__sql_row_fn *row, void *arg);
} hf__exam;

typedef struct hf__doctor {
    const char *dialect;
    void (*examine)(hf__exam *exam, const hf_url *url); /* connects, checks and closes */
} hf__doctor;

extern const hf__doctor hf__postgresql_doctor, hf__mysql_doctor, hf__sqlite_doctor;

/* Returns whether the statement has succeeded. `row` may be NULL. */
bool hf__exam_try(hf__exam *exam, const char *sql, hf__sql_row_fn *row, void *arg);

/* The same, but a refusal becomes a note under this topic. */
bool hf__exam_ask(hf__exam *exam, const char *topic, const char *sql, hf__sql_row_fn *row, void *arg);

/*
 * Runs the queries that the dialect's checks.sql has under this topic, and returns false if one finds a danger. Each of
 * their rows is a finding: 'fine', 'note' or 'danger', the fact, and its remedy or ''. The drivers need a query to
 * begin with SELECT, and to have no semicolon.
 */
bool hf__exam_run(hf__exam *exam, const char *topic);

/* Runs the topics that follow those about the schema. */
void hf__exam_run_rest(hf__exam *exam);

#endif

/* SPDX-License-Identifier: MIT */
/* One run of hf_check_guards(): a connection to the user's database, and the findings. It commits no write. */
#ifndef HF_DOCTOR_EXAM_H
#define HF_DOCTOR_EXAM_H

#include "stores/shared/findings.h"
#include "stores/sql/queue/row.h"

typedef struct hf__exam {
    const char  *dialect;
    int64_t      timeout_ms; /* for each reply */
    hf__findings findings;
    hf_client   *store;       /* for a real grant; may be NULL */
    int          status;      /* HF_OK until the connection has failed; no query is sent after that */
    hf_error     err;         /* of the last query */
    bool         was_blocked; /* the last query has failed because of another transaction */
    bool         is_read_only;
    void        *conn;

    /* Returns HF_EREFUSED if the database refuses only this statement. */
    int (*query)(struct hf__exam *exam, const char *sql, hf__sql_row_fn *row, void *arg);
} hf__exam;

typedef struct hf__doctor {
    const char *dialect;
    void (*examine)(hf__exam *exam, const hf_url *url); /* connects, checks and closes */
} hf__doctor;

extern const hf__doctor hf__postgresql_doctor, hf__mysql_doctor, hf__sqlite_doctor;

/* Ends the exam with this failure. */
void hf__exam_stop(hf__exam *exam, int status);

/* Cuts the last query's error down to the server's words, and returns them. */
const char *hf__exam_cause(hf__exam *exam);

/* The dialect's first SQL text of this name, which must exist. */
const char *hf__exam_text(const hf__exam *exam, const char *name);

/* Returns whether the statement has succeeded. `row` may be NULL. */
bool hf__exam_try(hf__exam *exam, const char *sql, hf__sql_row_fn *row, void *arg);

/* The same, but a refusal becomes a note under this topic. */
bool hf__exam_ask(hf__exam *exam, const char *topic, const char *sql, hf__sql_row_fn *row, void *arg);

/* Like hf__exam_try(), and gives the first value of the answer, or "" if there is none. */
bool hf__exam_value(hf__exam *exam, const char *sql, char *text, size_t size);

/*
 * Runs the queries that the dialect's checks.sql has under this name, and returns false if one finds a danger. Each of
 * their rows is a finding: 'fine', 'note' or 'danger', the fact, and its remedy or ''. The drivers need a query to
 * begin with SELECT, and to have no semicolon. The topic is the name up to its first underscore.
 */
bool hf__exam_run(hf__exam *exam, const char *name);

/* Runs the topics that follow those about the schema and the rights. */
void hf__exam_run_rest(hf__exam *exam);

#endif

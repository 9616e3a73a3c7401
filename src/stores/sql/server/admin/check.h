/* SPDX-License-Identifier: MIT */
/* The parts of the check operation that MySQL and PostgreSQL share. */
#ifndef HF_STORES_DATABASE_CHECK_H
#define HF_STORES_DATABASE_CHECK_H

#include "stores/sql/server/client/state.h"
#include "stores/sql/server/driver/survey.h"

typedef struct hf__db_check {
    hf__db      *db;
    hf__db_conn *conn;
    hf_request  *request;
    hf__findings findings;
    int          status; /* HF_OK unless the server was unreachable */
} hf__db_check;

/* Runs a query. The result is "" if the server does not support it. */
void hf__db_check_query(hf__db_check *check, const char *sql, char *text, size_t size);

/* Runs a dialect's checks of durability and replication. */
void hf__db_check_survey(hf__db_check *check, void (*run)(const hf__survey *survey));

/* These report the offset of the server's clock, and the numbers of claims and marks. */
void hf__db_check_clock(hf__db_check *check);
void hf__db_check_claims(hf__db_check *check);
void hf__db_check_marks(hf__db_check *check);

#endif

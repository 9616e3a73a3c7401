/* SPDX-License-Identifier: MIT */
/* What the error of a statement means. MySQL's and SQLite's numbers overlap, but only MySQL has an SQLSTATE too. */
#ifndef HF_TRANSACTION_ERRORS_H
#define HF_TRANSACTION_ERRORS_H

#include <holdfast.h>

typedef struct hf__sql_error {
    char sqlstate[6]; /* may be empty */
    int  number;
    char message[300];
} hf__sql_error;

void hf__sql_error_set(hf__sql_error *error, const char *sqlstate, int number, const char *message);

/* Whether its code says that an open connection was lost. */
bool hf__sql_error_is_lost_connection(const hf__sql_error *error);

/* Whether a lock on MySQL has timed out and take-over applies to it, or perhaps under innodb_rollback_on_timeout. */
bool hf__sql_error_needs_take_over(const hf__sql_error *error, bool wait_is_over);

/* Counts a take-over on MySQL, and warns of it with the server's description. */
void hf__report_take_over(const char *ended, const char *names);

/* These fill `err` and return its status: for a statement of the work, for one of Holdfast's own, and for a request
 * that contains the COMMIT. */
int               hf__sql_error_of_work(const hf__sql_error *error, hf_error *err);
[[nodiscard]] int hf__sql_error_of_own(const hf__sql_error *error, hf_error *err);
[[nodiscard]] int hf__sql_error_of_commit(const hf__sql_error *error, hf_error *err);

/* The same for a statement of the installation. */
[[nodiscard]] int hf__sql_error_of_install(const hf__sql_error *error, hf_error *err);

/* The same for holdfast_lock. `names` are as a message shows them. */
[[nodiscard]] int hf__sql_error_of_lock(const hf__sql_error *error, const char *names, hf_error *err);

#endif

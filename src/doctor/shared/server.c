/* SPDX-License-Identifier: MIT */
#include "doctor/shared/server.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/time/clock.h"

typedef struct server {
    const hf__driver *driver;
    void             *conn;
} server;

static int query(hf__exam *exam, const char *sql, hf__sql_row_fn *row, void *arg)
{
    const server *self = exam->conn;
    int64_t       deadline_us = hf__after_ms(hf__now_us(), exam->timeout_ms);
    hf__reply     reply = {.row = row, .arg = arg};
    int           status = self->driver->exchange(self->conn, sql, strlen(sql), deadline_us, &reply, &exam->err);

    exam->was_blocked = reply.error_class == HF__ERROR_RETRY;
    if (status == HF_EREFUSED || exam->was_blocked) /* the driver may have begun a transaction */
        self->driver->exchange(self->conn, "ROLLBACK", strlen("ROLLBACK"), deadline_us, &(hf__reply){.row = NULL},
                               NULL);
    return status;
}

static void check_writable(hf__exam *exam, const server *self)
{
    char    sql[HF__READ_ONLY_SQL_SIZE];
    int64_t is_read_only = 0;

    self->driver->read_only_query(self->conn, sql);
    hf__exam_ask(exam, "replica", sql, hf__sql_number_row, &is_read_only);
    exam->is_read_only = is_read_only != 0;
    if (exam->is_read_only)
        hf__report(&exam->findings, HF_NOTABLE, "replica",
                   "this database is a replica or was made read-only, so no guard was tried; name the primary");
}

static void query_for_survey(void *exam, const char *sql, char *text, size_t size)
{
    hf__exam_value(exam, sql, text, size);
}

void hf__exam_survey(hf__exam *exam, void (*run)(const hf__survey *survey))
{
    run(&(hf__survey){&hf__survey_of_data, &exam->findings, query_for_survey, exam});
}

/* The drivers call each database "the lock database". */
static void rename_database(char *message)
{
    char *word = strstr(message, "lock database");

    if (word != NULL)
        memmove(word, word + strlen("lock "), strlen(word) - strlen("lock ") + 1);
}

void hf__exam_server(hf__exam *exam, const hf__driver *driver, void *target, void (*check)(hf__exam *exam))
{
    server       self = {driver, calloc(1, driver->size)};
    hf__patience patience = hf__patience_start(exam->timeout_ms, hf__after_ms(hf__now_us(), exam->timeout_ms), 0);

    exam->status = self.conn != NULL ? driver->connect(self.conn, target, &patience, &exam->err)
                                     : hf__fail(&exam->err, HF_EEXHAUSTED, "out of memory for a connection");
    if (exam->status == HF_OK) {
        exam->conn = &self;
        exam->query = query;
        check_writable(exam, &self);
        check(exam);
        exam->conn = NULL;
        driver->close(self.conn);
    }
    free(self.conn);
    rename_database(exam->err.text);
}

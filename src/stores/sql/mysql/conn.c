/* SPDX-License-Identifier: MIT */
/* See conn.h. */
#include "stores/sql/mysql/conn.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "stores/sql/mysql/dialect.h"
#include "stores/sql/mysql/errors.h"
#include "stores/sql/mysql/freeze.h"
#include "stores/sql/mysql/io.h"

#define BEGIN "START TRANSACTION"
#define SHORT_IDLE "SESSION wait_timeout=" HF__MY_IDLE_IN_TRANSACTION_S
#define LONG_IDLE "SESSION wait_timeout=" HF__MY_IDLE_S

static size_t emit_row(MYSQL_RES *result, MYSQL_ROW row, hf__reply *reply)
{
    hf__sql_value        columns[HF__COLUMNS_MAX];
    const unsigned long *lengths = mysql_fetch_lengths(result);
    unsigned             count = mysql_num_fields(result);
    size_t               bytes = 0;

    count = count < HF__COLUMNS_MAX ? count : HF__COLUMNS_MAX;
    for (unsigned i = 0; i < count; i++) {
        columns[i] = HF__BYTES(row[i] != NULL ? row[i] : "", row[i] != NULL ? lengths[i] : 0);
        columns[i].number = hf__sql_number_of(columns[i].bytes, columns[i].len);
        bytes += columns[i].len;
    }
    if (reply->row != NULL)
        reply->row(reply->arg, columns, (int)count);
    return bytes;
}

/* The value of LAST_INSERT_ID(number) arrives in the OK packet. This passes it on as a row. */
static void emit_insert_id(const hf__my_conn *conn, hf__reply *reply)
{
    hf__sql_value drawn = HF__NUMBER((int64_t)mysql_insert_id(conn->mysql));

    if (drawn.number != 0 && reply->row != NULL)
        reply->row(reply->arg, &drawn, 1);
}

/* Streams the rows of one statement. */
static int read_rows(hf__my_conn *conn, int64_t deadline_us, hf__reply *reply, size_t *bytes, hf_error *err)
{
    MYSQL_RES *result = mysql_use_result(conn->mysql);
    MYSQL_ROW  row;
    int        status = HF_OK;

    if (result == NULL)
        return hf__my_fail(conn, reply, err);
    for (;;) {
        if (!HF__MY_FINISHED(conn, mysql_fetch_row_start(&row, result), deadline_us,
                             mysql_fetch_row_cont(&row, result, ready_))) {
            result->handle = NULL; /* the remaining rows are dropped with the connection */
            mysql_free_result(result);
            return hf__my_timed_out(conn, reply, err);
        }
        if (row == NULL)
            break;
        *bytes += emit_row(result, row, reply);
        if (*bytes > HF__REPLY_BYTES_MAX) {
            reply->error_class = HF__ERROR_LOST;
            conn->in_step = false;
            result->handle = NULL;
            mysql_free_result(result);
            return hf__fail(err, HF_EEXHAUSTED, "the lock database %s: the reply is longer than %u MiB",
                            conn->target->url, HF__REPLY_BYTES_MAX >> 20);
        }
    }
    if (mysql_errno(conn->mysql) != 0)
        status = hf__my_fail(conn, reply, err);
    mysql_free_result(result);
    return status;
}

/* The library also returns its value for "no more results" if the connection ends among a result's columns. So call
 * this only if the server has announced another result. */
static int next_result(hf__my_conn *conn, int64_t deadline_us, hf__reply *reply, hf_error *err)
{
    int failed;

    conn->has_unread = false;
    if (!HF__MY_FINISHED(conn, mysql_next_result_start(&failed, conn->mysql), deadline_us,
                         mysql_next_result_cont(&failed, conn->mysql, ready_)))
        return hf__my_timed_out(conn, reply, err);
    return failed ? hf__my_fail(conn, reply, err) : HF_OK;
}

static int read_results(hf__my_conn *conn, int64_t deadline_us, hf__reply *reply, hf_error *err)
{
    size_t bytes = 0;
    int    status;

    for (;;) {
        if (mysql_field_count(conn->mysql) > 0) {
            status = read_rows(conn, deadline_us, reply, &bytes, err);
            if (status != HF_OK)
                return status;
        } else {
            emit_insert_id(conn, reply);
            if (reply->count < reply->capacity)
                reply->changed[reply->count] = (int64_t)mysql_affected_rows(conn->mysql);
        }
        reply->count++;
        conn->has_unread = mysql_more_results(conn->mysql);
        if (!conn->has_unread || reply->count == reply->read_limit)
            return HF_OK;
        if ((status = next_result(conn, deadline_us, reply, err)) != HF_OK)
            return status;
    }
}

/* Sends the text, and waits for its first result. */
static int start_query(hf__my_conn *conn, const char *text, size_t len, int64_t deadline_us, hf__reply *reply,
                       hf_error *err)
{
    int failed;

    if (!HF__MY_FINISHED(conn, mysql_real_query_start(&failed, conn->mysql, text, len), deadline_us,
                         mysql_real_query_cont(&failed, conn->mysql, ready_)))
        return hf__my_timed_out(conn, reply, err);
    return failed ? hf__my_fail(conn, reply, err) : HF_OK;
}

/* Runs the text between two statements. The first has no rows, and its result is not passed on. `last` may be NULL. */
static int run_between(hf__my_conn *conn, const char *first, const char *text, size_t len, const char *last,
                       int64_t deadline_us, hf__reply *reply, hf_error *err)
{
    char *all;
    int   all_len = asprintf(&all, "%s;%.*s%s%s", first, (int)len, text, last ? ";" : "", last ? last : ""), status;

    if (all_len < 0)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for the statements of a request");
    status = start_query(conn, all, (size_t)all_len, deadline_us, reply, err);
    free(all);
    if (status == HF_OK)
        status = next_result(conn, deadline_us, reply, err);
    return status == HF_OK ? read_results(conn, deadline_us, reply, err) : status;
}

/* Shortens the idle limit for the time of the batch (dialect.h). Each check is a SET, so it carries the setting too. */
static int run_with_short_idle(hf__my_conn *conn, const char *text, size_t len, int64_t deadline_us, hf__reply *reply,
                               hf_error *err)
{
    char first[HF__MY_FREEZE_CHECK_SIZE + sizeof SHORT_IDLE], last[HF__MY_FREEZE_CHECK_SIZE + sizeof LONG_IDLE];

    snprintf(first, sizeof first, "%s," SHORT_IDLE, hf__my_freeze_check(conn));
    snprintf(last, sizeof last, "%s," LONG_IDLE, hf__my_freeze_check(conn));
    return run_between(conn, first, text, len, reply->read_limit == 0 ? last : "SET " LONG_IDLE, deadline_us, reply,
                       err);
}

/*
 * The first check keeps the batch off a frozen server. But the server may be frozen while the batch runs, and a copy
 * that is taken then lacks its commit. So the reply counts only if the last check passes too. A batch with a read_limit
 * does without that one, since its caller does not wait for the end.
 */
static int run_unless_frozen(hf__my_conn *conn, const char *text, size_t len, int64_t deadline_us, hf__reply *reply,
                             hf_error *err)
{
    const char *check = hf__my_freeze_check(conn);
    int         status;

    if (!conn->ends_idle_transactions && memmem(text, len, BEGIN, strlen(BEGIN)) != NULL)
        status = run_with_short_idle(conn, text, len, deadline_us, reply, err);
    else
        status = run_between(conn, check, text, len, reply->read_limit == 0 ? check : NULL, deadline_us, reply, err);
    return status != HF_OK && hf__my_has_met_freeze(conn) ? hf__my_fail_frozen(conn, reply, err) : status;
}

static bool begins_with(const char *text, const char *word)
{
    return strncmp(text, word, strlen(word)) == 0;
}

int hf__my_exchange_plain(hf__my_conn *conn, const char *text, int64_t deadline_us, hf__reply *reply, hf_error *err)
{
    int status = start_query(conn, text, strlen(text), deadline_us, reply, err);

    return status == HF_OK ? read_results(conn, deadline_us, reply, err) : status;
}

/* A batch that begins with SELECT writes nothing. A proxy that splits reads from writes judges a packet by its first
 * statement, and keeps a transaction on the writer. */
int hf__my_exchange(void *arg, const char *text, size_t len, int64_t deadline_us, hf__reply *reply, hf_error *err)
{
    hf__my_io guard;
    int       status;

    hf__my_io_begin(&guard);
    if (begins_with(text, "SELECT"))
        status = run_between(arg, BEGIN, text, len, "COMMIT", deadline_us, reply, err);
    else if (begins_with(text, "ROLLBACK"))
        status = hf__my_exchange_plain(arg, text, deadline_us, reply, err);
    else
        status = run_unless_frozen(arg, text, len, deadline_us, reply, err);
    hf__my_io_end(&guard);
    return status;
}

/* Reads and discards the unread results of the previous batch. */
static bool drain_results(hf__my_conn *conn, int64_t deadline_us)
{
    hf__reply reply = {.row = NULL};

    return next_result(conn, deadline_us, &reply, NULL) == HF_OK &&
           read_results(conn, deadline_us, &reply, NULL) == HF_OK;
}

/* The server sends nothing unrequested, so a readable socket means that it has closed the connection. */
bool hf__my_ended(void *arg, int64_t deadline_us)
{
    hf__my_conn  *conn = arg;
    struct pollfd fd = {.fd = mysql_get_socket(conn->mysql), .events = POLLIN};
    hf__my_io     guard;
    bool          complete = true;

    if (conn->has_unread) {
        hf__my_io_begin(&guard);
        complete = drain_results(conn, deadline_us);
        hf__my_io_end(&guard);
    }
    return !complete || poll(&fd, 1, 0) != 0;
}

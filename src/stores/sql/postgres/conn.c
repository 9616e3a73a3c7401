/* SPDX-License-Identifier: MIT */
/* See conn.h. */
#include "stores/sql/postgres/conn.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/array.h"
#include "base/error.h"
#include "base/hex.h"
#include "base/os/poll.h"
#include "base/time/clock.h"
#include "stores/sql/postgres/dialect.h"
#include "stores/sql/postgres/errors.h"
#include "stores/sql/postgres/messages.h"
#include "stores/sql/postgres/pooled.h"

#define BYTEA 17
#define BINDS_AFTER 4 /* short batches; most commands send fewer, and would prepare twice for nothing */
#define NO_SUCH_STATEMENT "26000"
#define DUPLICATE_STATEMENT "42P05"
#define NO_SUCH_FEATURE "0A000"
#define ACTIVE_TRANSACTION "25001"
#define READ_ONLY "25006"
#define FROZEN "it was made read-only (default_transaction_read_only)"

/* ---- Waiting ----------------------------------------------------------------------------------------------------- */

int hf__pg_wait(const hf__pg_conn *conn, short events, int64_t deadline_us)
{
    struct pollfd fds[] = {{.fd = PQsocket(conn->pg), .events = events}, {.fd = conn->stop_fd, .events = POLLIN}};
    int           ready;

    do {
        int64_t left_us = deadline_us - hf__now_us();
        if (left_us <= 0 || fds[0].fd < 0)
            return 0;
        ready = hf__poll(fds, conn->stop_fd > 0 ? 2 : 1, left_us);
    } while (ready == 0 || (ready < 0 && errno == EINTR));
    return ready > 0 && fds[1].revents == 0 ? fds[0].revents : 0;
}

/* ---- Rows -------------------------------------------------------------------------------------------------------- */

/* Decodes bytea in the session's hex format: "\x6a6f62". */
static size_t decode(unsigned char *to, const char *text, size_t len)
{
    size_t count = len < 2 ? 0 : len / 2 - 1;

    return count > 0 && hf__hex_read(to, count, text + 2) ? count : 0;
}

static bool grow_scratch(hf__pg_conn *conn, const PGresult *result, int row, int count)
{
    size_t need = 1;

    for (int i = 0; i < count; i++)
        need += (size_t)PQgetlength(result, row, i);
    return HF_RESERVE(conn->scratch, conn->scratch_size, need);
}

static bool emit_row(hf__pg_conn *conn, const PGresult *result, int row, hf__reply *reply)
{
    hf__sql_value columns[HF__COLUMNS_MAX];
    int           count = PQnfields(result) < HF__COLUMNS_MAX ? PQnfields(result) : HF__COLUMNS_MAX;
    size_t        used = 0;

    if (reply->row == NULL)
        return true;
    if (!grow_scratch(conn, result, row, count))
        return false;
    for (int i = 0; i < count; i++) {
        const char *text = PQgetvalue(result, row, i);
        size_t      len = (size_t)PQgetlength(result, row, i);
        columns[i] = HF__BYTES(text, len);
        if (PQftype(result, i) == BYTEA) {
            columns[i] = HF__BYTES(conn->scratch + used, decode(conn->scratch + used, text, len));
            used += columns[i].len;
        }
        columns[i].number = hf__sql_number_of(text, len);
    }
    reply->row(reply->arg, columns, count);
    return true;
}

/* ---- Batches ----------------------------------------------------------------------------------------------------- */

/* Reads while it writes, so that neither side waits for the other's buffers. */
static int flush_all(hf__pg_conn *conn, int64_t deadline_us, hf__reply *reply, hf_error *err)
{
    int left;

    while ((left = PQflush(conn->pg)) > 0) {
        int ready = hf__pg_wait(conn, POLLIN | POLLOUT, deadline_us);
        if (ready == 0)
            return hf__pg_timed_out(conn, reply, err);
        if ((ready & POLLIN) && !PQconsumeInput(conn->pg))
            return hf__pg_lost(conn, reply, err);
    }
    return left == 0 ? HF_OK : hf__pg_lost(conn, reply, err);
}

static int await_result(hf__pg_conn *conn, PGresult **result, int64_t deadline_us, hf__reply *reply, hf_error *err)
{
    *result = NULL;
    while (PQisBusy(conn->pg)) {
        if (hf__pg_wait(conn, POLLIN, deadline_us) == 0)
            return hf__pg_timed_out(conn, reply, err);
        if (!PQconsumeInput(conn->pg))
            return hf__pg_lost(conn, reply, err);
    }
    *result = PQgetResult(conn->pg);
    return HF_OK;
}

/* Gives NULL at the end of the batch. In a pipeline, libpq has a NULL after each statement, and a sync at the end. */
static int next_result(hf__pg_conn *conn, PGresult **result, int64_t deadline_us, hf__reply *reply, hf_error *err)
{
    int status = await_result(conn, result, deadline_us, reply, err);

    if (status != HF_OK || PQpipelineStatus(conn->pg) == PQ_PIPELINE_OFF)
        return status;
    if (*result == NULL && (status = await_result(conn, result, deadline_us, reply, err)) != HF_OK)
        return status;
    if (*result == NULL)
        return hf__pg_lost(conn, reply, err);
    if (PQresultStatus(*result) == PGRES_PIPELINE_SYNC) {
        PQclear(*result);
        *result = NULL;
    }
    return HF_OK;
}

/* A standby rejects BEGIN READ WRITE as "not supported", or after PREPARE as too late. A pooler may lead to one at any
 * time. */
static const char *state_of(const hf__pg_conn *conn, const PGresult *result)
{
    const char *state = PQresultErrorField(result, PG_DIAG_SQLSTATE);

    if (state == NULL || !(conn->pooled || conn->standby))
        return state;
    return strcmp(state, NO_SUCH_FEATURE) == 0 || strcmp(state, ACTIVE_TRANSACTION) == 0 ? READ_ONLY : state;
}

static int handle_result(hf__pg_conn *conn, const PGresult *result, hf__reply *reply, size_t *bytes, hf_error *err)
{
    const char *state;

    switch (PQresultStatus(result)) {
    case PGRES_TUPLES_OK:
        if (hf__pg_is_frozen(result))
            return hf__pg_fail(conn, HF__ERROR_LOST, READ_ONLY, FROZEN, reply, err);
        hf__pg_sight_read(&conn->sight, result);
        *bytes += PQresultMemorySize(result);
        for (int row = 0; row < PQntuples(result); row++)
            if (!emit_row(conn, result, row, reply))
                return hf__fail(err, HF_EEXHAUSTED, "out of memory for a reply from the lock database");
        break;
    case PGRES_COMMAND_OK:
        if (reply->count < reply->capacity)
            reply->changed[reply->count] =
                hf__sql_number_of(PQcmdTuples((PGresult *)result), strlen(PQcmdTuples((PGresult *)result)));
        break;
    default:
        state = state_of(conn, result);
        if (state == NULL)
            return hf__pg_lost(conn, reply, err);
        conn->unprepared = strcmp(state, NO_SUCH_STATEMENT) == 0 || strcmp(state, DUPLICATE_STATEMENT) == 0;
        return hf__pg_fail(conn, hf__pg_classify(state), state, PQresultErrorField(result, PG_DIAG_MESSAGE_PRIMARY),
                           reply, err);
    }
    if (*bytes <= HF__REPLY_BYTES_MAX)
        return HF_OK;
    reply->error_class = HF__ERROR_LOST;
    return hf__fail(err, HF_EEXHAUSTED, "the lock database %s: the reply is longer than %u MiB", conn->target->url,
                    HF__REPLY_BYTES_MAX >> 20);
}

/* How far the results of a batch have been read. */
typedef struct progress {
    const char *statement; /* the one that the next result belongs to */
    size_t      committed; /* the caller's statements up to the last COMMIT that has succeeded */
    size_t      bytes;
} progress;

/* Whether this is a server error in an optional statement (see hf__reply.required) that preparing would not mend. */
static bool may_fail(const hf__reply *reply, const progress *read, const PGresult *result)
{
    const char *state = PQresultErrorField(result, PG_DIAG_SQLSTATE);

    return reply->required > 0 && read->committed >= reply->required && PQresultStatus(result) == PGRES_FATAL_ERROR &&
           state != NULL && strcmp(state, NO_SUCH_STATEMENT) != 0;
}

/* Of a statement that pooled.c has inserted, the caller gets only the error. */
static int take_result(hf__pg_conn *conn, PGresult *result, progress *read, hf__reply *reply, hf_error *err)
{
    hf__reply  discarded = {.row = NULL};
    hf__reply *to = hf__pg_is_added(read->statement) ? &discarded : reply;
    int        status = handle_result(conn, result, to, &read->bytes, err);

    to->count++;
    reply->error_class = to->error_class;
    if (strcmp(PQcmdStatus(result), "COMMIT") == 0)
        read->committed = reply->count;
    read->statement += strcspn(read->statement, ";");
    read->statement += read->statement[0] == ';';
    return status;
}

/* Returns the first error. Reads all results anyway, so that the connection stays usable. */
static int read_all(hf__pg_conn *conn, const char *text, int64_t deadline_us, hf__reply *reply, hf_error *err)
{
    progress  read = {.statement = text};
    PGresult *result;
    int       status, failed = HF_OK;

    while ((status = next_result(conn, &result, deadline_us, reply, failed == HF_OK ? err : NULL)) == HF_OK &&
           result != NULL) {
        if (failed == HF_OK && PQresultStatus(result) != PGRES_PIPELINE_ABORTED && !may_fail(reply, &read, result))
            failed = take_result(conn, result, &read, reply, err);
        PQclear(result);
        if (PQstatus(conn->pg) != CONNECTION_OK)
            break;
    }
    if (status == HF_OK && PQstatus(conn->pg) != CONNECTION_OK)
        status = hf__pg_lost(conn, reply, failed == HF_OK ? err : NULL);
    if (status != HF_OK)
        reply->error_class = HF__ERROR_LOST;
    return failed != HF_OK ? failed : status;
}

static int flush_and_read(hf__pg_conn *conn, bool sent, const char *text, int64_t deadline_us, hf__reply *reply,
                          hf_error *err)
{
    int status = sent ? flush_all(conn, deadline_us, reply, err) : hf__pg_lost(conn, reply, err);

    return status == HF_OK ? read_all(conn, text, deadline_us, reply, err) : status;
}

/* Prepares the statements for pipelines, in the round trip of a short batch. They go behind its commit, because they
 * take several packets. If the server refuses them, the connection stays with simple queries. */
static int send_with_parses(hf__pg_conn *conn, const char *text, int64_t deadline_us, hf__reply *reply, hf_error *err)
{
    char     *parses = hf__pg_rewritten("", 0, &(hf__pg_rewrite){.prepares = true, .sight = &conn->sight});
    hf__reply parsed = {.row = NULL};
    hf_error  failure = {0};

    if (parses == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for the statements of a request");
    bool sent = hf__pg_send_pipeline(conn->pg, text, false) && hf__pg_send_pipeline(conn->pg, parses, true);
    int  status = flush_and_read(conn, sent, text, deadline_us, reply, err);
    if (reply->error_class != HF__ERROR_LOST)
        conn->binds = read_all(conn, parses, deadline_us, &parsed, &failure) == HF_OK;
    free(parses);
    if (status != HF_OK && PQtransactionStatus(conn->pg) == PQTRANS_INERROR) {
        conn->short_batches = 0; /* the batch's failed transaction has refused them all */
    } else if (parsed.error_class == HF__ERROR_LOST) {
        reply->error_class = HF__ERROR_LOST;
        status = hf__fail(err, HF_EUNREACHABLE, "%s", failure.text);
    }
    return status;
}

static int send_and_read(hf__pg_conn *conn, const char *text, int64_t deadline_us, hf__reply *reply, hf_error *err)
{
    bool is_short = conn->prepared && !conn->pooled && hf__pg_fits_one_packet(text);
    int  status;

    if (is_short && conn->binds)
        status = flush_and_read(conn, hf__pg_send_pipeline(conn->pg, text, true), text, deadline_us, reply, err);
    else if (is_short && conn->short_batches < BINDS_AFTER && ++conn->short_batches == BINDS_AFTER)
        status = send_with_parses(conn, text, deadline_us, reply, err);
    else
        status = flush_and_read(conn, hf__pg_send_simple(conn->pg, text), text, deadline_us, reply, err);
    conn->failed = conn->failed || reply->error_class == HF__ERROR_LOST;
    return status;
}

/* If this fails, so does the connection's next batch. */
static void end_failed_transaction(hf__pg_conn *conn, int64_t deadline_us)
{
    if (PQtransactionStatus(conn->pg) == PQTRANS_INERROR)
        send_and_read(conn, "ROLLBACK;", deadline_us, &(hf__reply){.row = NULL}, NULL);
}

/* The first batch that needs the prepared statements brings them along. */
static int exchange_once(hf__pg_conn *conn, const char *text, size_t len, int64_t deadline_us, hf__reply *reply,
                         hf_error *err)
{
    hf__pg_rewrite how = {.pooled = conn->pooled, .search_path = conn->target->search_path, .sight = &conn->sight};
    char          *all;

    if (!conn->pooled) {
        how.prepares = !conn->prepared && memmem(text, len, HF__PG_EXECUTE, strlen(HF__PG_EXECUTE)) != NULL;
        how.prepared = conn->prepared || how.prepares;
    }
    all = hf__pg_rewritten(text, len, &how);
    if (all == NULL)
        return hf__fail(err, HF_EEXHAUSTED, "out of memory for the statements of a request");
    conn->prepared = how.prepared;
    int status = send_and_read(conn, all, deadline_us, reply, err);
    free(all);
    if (status == HF_OK) /* an optional statement may have failed */
        end_failed_transaction(conn, deadline_us);
    return status;
}

static void start_over(hf__pg_conn *conn, int64_t deadline_us, hf__reply *reply)
{
    end_failed_transaction(conn, deadline_us);
    reply->count = 0;
    reply->error_class = HF__ERROR_NONE;
    if (reply->restart != NULL)
        reply->restart(reply->arg);
}

/* If the prepared statements fail, the session may be a pooler's after all. The connection then does without them. */
int hf__pg_exchange(void *arg, const char *text, size_t len, int64_t deadline_us, hf__reply *reply, hf_error *err)
{
    hf__pg_conn *conn = arg;
    int          status;

    conn->unprepared = false;
    status = exchange_once(conn, text, len, deadline_us, reply, err);
    if (status == HF_OK || conn->pooled || !conn->unprepared)
        return status;
    start_over(conn, deadline_us, reply);
    conn->pooled = true;
    return exchange_once(conn, text, len, deadline_us, reply, err);
}

/* A readable socket may carry a notice or a changed setting. Only reading tells those from a closed connection. */
bool hf__pg_ended(void *arg, int64_t deadline_us)
{
    hf__pg_conn  *conn = arg;
    struct pollfd fd = {.fd = PQsocket(conn->pg), .events = POLLIN};

    (void)deadline_us; /* this driver leaves no results unread */
    if (poll(&fd, 1, 0) == 0)
        return PQstatus(conn->pg) != CONNECTION_OK; /* the listener may have read the end */
    return !PQconsumeInput(conn->pg) || PQstatus(conn->pg) != CONNECTION_OK;
}

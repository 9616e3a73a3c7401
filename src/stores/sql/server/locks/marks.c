/* SPDX-License-Identifier: MIT */
/*
 * The table of marks. Only a transaction that has locked the row of a granted claim adds a mark. The successor
 * reads the mark after it has seen that row deleted, so it cannot miss a completion.
 *
 * An older database lacks the table, and a user may lack privileges on it. Only a claim with `once` needs it.
 */
#include "stores/sql/server/locks/marks.h"

#include <string.h>

#include "base/error.h"
#include "base/request.h"
#include "stores/sql/queue/mark.h"
#include "stores/sql/server/client/round_trip.h"
#include "stores/sql/server/driver/statements.h"
#include "stores/sql/server/locks/queue.h"

bool hf__db_marks_unavailable(const hf__db_conn *conn)
{
    return conn->error_class == HF__ERROR_NO_TABLE || conn->error_class == HF__ERROR_DENIED;
}

int hf__db_explain_marks(const hf__db *db, const hf__db_conn *conn, int status, hf_error *err)
{
    int sys = err->sys;

    if (status == HF_OK || !hf__db_marks_unavailable(conn))
        return status;
    if (conn->error_class == HF__ERROR_NO_TABLE && strstr(err->text, "holdfast_mark") == NULL)
        return status; /* the server has named another table */
    hf__fail(err, status,
             "the lock database %.160s: %s; `once` needs the table holdfast_mark. Have the owner run the output of"
             " `holdfast schema %s` and grant SELECT, INSERT, UPDATE and DELETE on it and on holdfast_claim",
             db->url, conn->error_class == HF__ERROR_DENIED ? "permission denied" : "a table is missing",
             db->base.ops->scheme);
    err->sys = sys;
    return status;
}

int hf__db_create_marks(hf__db *db, hf__db_conn *conn, hf__batch *batch, hf_request *request)
{
    hf__reply reply = {.row = NULL};

    request->err = (hf_error){0};
    hf__batch_clear(batch);
    hf__batch_add(batch, HF__DB_CREATE_MARKS, NULL, 0);
    return hf__db_round_trip(db, conn, batch, request->deadline_us, &reply, &request->err);
}

void hf__db_add_write_mark(hf__batch *batch, int statement, const hf_request *request)
{
    const char   *note = hf__request_note(request) != NULL ? hf__request_note(request) : "";
    hf__sql_value args[] = {[HF__SQL_OUTCOME_ARGS] = HF__NUMBER(request->claim->once->tries), HF__TEXT(note)};

    hf__sql_outcome_args(request, args);
    hf__batch_add(batch, statement, args, HF__SQL_OUTCOME_ARGS + 2);
}

static int read_mark(hf__db *db, hf__db_conn *conn, hf__batch *batch, hf_request *request, hf__sql_value name,
                     hf__sql_mark *mark)
{
    hf__reply reply = {.row = hf__sql_mark_row, .arg = mark, .restart = hf__sql_mark_clear};
    int       status;

    hf__batch_clear(batch);
    hf__batch_add_read(batch, HF__DB_MARK, &name, 1);
    status = hf__db_round_trip(db, conn, batch, request->deadline_us, &reply, &request->err);
    return status == HF_OK ? hf__sql_mark_status(mark, &request->err) : status;
}

int hf__db_find_completion(hf__db *db, hf__db_conn *conn, hf__batch *batch, hf_request *request)
{
    const hf_claim *claim = request->claim;
    hf__sql_mark    mark = {.found = NULL};
    int             status = read_mark(db, conn, batch, request, HF__BYTES(claim->name, claim->name_len), &mark);

    request->verdict.found = hf__mark_done_by(mark.found, claim);
    hf__sql_mark_clear(&mark);
    return status;
}

int hf__db_ignore_unavailable_marks(const hf__db_conn *conn, int status, hf_error *err)
{
    if (!hf__db_marks_unavailable(conn))
        return status;
    *err = (hf_error){0};
    return HF_OK;
}

/* Contract 23, before the claim is removed. A long try may have outlasted its mark. */
int hf__db_keep_failed_try(hf__db *db, hf__db_conn *conn, hf__batch *batch, hf_request *request)
{
    hf__reply reply = {.row = NULL};
    int       status;

    hf__batch_clear(batch);
    hf__db_add_write_mark(batch, HF__DB_KEEP_TRY, request);
    hf__batch_add(batch, HF__DB_BEGIN, NULL, 0);
    hf__db_add_enter(batch, request->claim, 0);
    hf__db_add_write_mark(batch, HF__DB_FIRST_TRY, request);
    hf__batch_add(batch, HF__DB_COMMIT, NULL, 0);
    status = hf__db_round_trip(db, conn, batch, request->deadline_us, &reply, &request->err);
    hf__batch_clear(batch);
    return hf__db_ignore_unavailable_marks(conn, status, &request->err);
}

/* A user without access to the marks sees none. */
static int read_mark_to_delete(hf__db *db, hf__db_conn *conn, hf__batch *batch, hf_request *request, hf__sql_mark *mark)
{
    int status = read_mark(db, conn, batch, request, HF__BYTES(request->name, request->name_len), mark);

    return hf__db_ignore_unavailable_marks(conn, status, &request->err);
}

static int delete_mark(hf__db *db, hf__db_conn *conn, hf__batch *batch, hf_request *request,
                       const hf__stored_mark *seen)
{
    hf__sql_value args[] = {HF__BYTES(request->name, request->name_len),
                            HF__BYTES(seen->claim.bytes, sizeof seen->claim.bytes), HF__NUMBER(seen->info.done),
                            HF__NUMBER(seen->info.holder.since_ms)};
    int64_t       changed = 0;
    hf__reply     reply = {.changed = &changed, .capacity = 1};
    int           status;

    hf__batch_clear(batch);
    hf__batch_add(batch, HF__DB_DELETE_MARK, args, 4);
    status = hf__db_round_trip(db, conn, batch, request->deadline_us, &reply, &request->err);
    request->verdict.removed = changed > 0;
    if (conn->error_class == HF__ERROR_DENIED)
        return hf__fail(&request->err, HF_EREFUSED,
                        "the lock database %s: removing the mark needs DELETE on holdfast_mark", db->url);
    return status;
}

static int find_grant(hf__db *db, hf__db_conn *conn, hf__batch *batch, hf_request *request, const hf_id *id)
{
    hf__db_queue     q = {.id = NULL};
    const hf__place *own;
    int              status;

    hf__batch_clear(batch);
    status = hf__db_read_queue(db, conn, batch, request, HF__BYTES(request->name, request->name_len), &q);
    own = hf__sql_find_grant(&q.queue, id);
    request->verdict.found = own != NULL && own->expires_us > q.now_us;
    hf__queue_free(&q.queue);
    return status;
}

/* Contract 30. If the grant holds after the mark was read, that mark is not a successor's. */
int hf__db_forget(hf__db *db, hf__db_conn *conn, hf__batch *batch, hf_request *request, const hf_id *grant)
{
    hf__sql_mark mark = {.found = NULL};
    int          status = read_mark_to_delete(db, conn, batch, request, &mark);

    if (status == HF_OK)
        status = find_grant(db, conn, batch, request, grant);
    if (status == HF_OK && request->verdict.found && mark.found != NULL)
        status = delete_mark(db, conn, batch, request, mark.found);
    hf__sql_mark_clear(&mark);
    return status;
}

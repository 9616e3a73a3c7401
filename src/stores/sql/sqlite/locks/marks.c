/* SPDX-License-Identifier: MIT */
/* Reads and writes marks. They outlive a boot, so they expire by the wall clock. */
#include "base/request.h"
#include "base/time/clock.h"
#include "stores/sql/sqlite/locks/transaction.h"

int hf__txn_read_mark(hf__txn *txn, hf__sql_mark *mark)
{
    hf__sql_value args[] = {HF__NUMBER(hf__wall_us()), HF__BYTES(txn->name, txn->name_len)};
    int           status = txn->ops->run(txn->conn, HF__SQL_MARK, args, 2, hf__sql_mark_row, mark, NULL, txn->err);

    return status == HF_OK ? hf__sql_mark_status(mark, txn->err) : status;
}

static int write_outcome(hf__txn *txn, int statement, const hf_request *request)
{
    const char   *note = hf__request_note(request) != NULL ? hf__request_note(request) : "";
    hf__sql_value args[] = {[HF__SQL_OUTCOME_ARGS] = HF__NUMBER(hf__wall_us()), HF__TEXT(note)};

    hf__sql_outcome_args(request, args);
    return hf__txn_run(txn, statement, args, HF__SQL_OUTCOME_ARGS + (statement == HF__SQL_UNCOUNT_TRY ? 1 : 2));
}

/* Each write also deletes some expired marks, so they cannot accumulate. */
int hf__txn_write_mark(hf__txn *txn, const hf_request *request)
{
    int status = hf__txn_run(txn, HF__SQL_SWEEP_MARKS, &HF__NUMBER(hf__wall_us()), 1);

    if (status == HF_OK)
        status = txn->ops->require_room(txn->conn, HF__ROOM_FOR_MARK + (int64_t)request->release.result_len, txn->err);
    return status == HF_OK ? write_outcome(txn, HF__SQL_WRITE_MARK, request) : status;
}

/* Contract 23. A long try may have outlasted its mark. */
int hf__txn_end_try(hf__txn *txn, const hf_request *release)
{
    bool         failed = release->release.try_end == HF_TRY_FAILED;
    hf__sql_mark mark = {.found = NULL};
    int          status = write_outcome(txn, failed ? HF__SQL_KEEP_TRY : HF__SQL_UNCOUNT_TRY, release);

    if (status != HF_OK || !failed || hf__sql_find_grant(&txn->queue, &release->claim->id) == NULL)
        return status;
    status = hf__txn_read_mark(txn, &mark);
    if (status == HF_OK && mark.found == NULL)
        status = hf__txn_write_mark(txn, release);
    hf__sql_mark_clear(&mark);
    return status;
}

int hf__txn_remove_mark(hf__txn *txn, int64_t *removed)
{
    hf__sql_value args[] = {HF__NUMBER(hf__wall_us()), HF__BYTES(txn->name, txn->name_len)};

    txn->dirty = true;
    return txn->ops->run(txn->conn, HF__SQL_DELETE_MARK, args, 2, NULL, NULL, removed, txn->err);
}

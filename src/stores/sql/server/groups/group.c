/* SPDX-License-Identifier: MIT */
/* See group.h. */
#include "stores/sql/server/groups/group.h"

#include <string.h>

#include "base/time/clock.h"
#include "stores/sql/queue/mark.h"
#include "stores/sql/server/client/cookie.h"
#include "stores/sql/server/client/round_trip.h"
#include "stores/sql/server/locks/notify.h"

void hf__group_key_row(const hf__db_group *group, size_t index, hf__batch *rows)
{
    const hf_claim *claim = group->requests[index]->claim;
    int64_t         ticket = hf__cookie_ticket(claim->cookie);
    hf__sql_value   row[] = {HF__NUMBER((int64_t)index), HF__BYTES(claim->name, claim->name_len), HF__NUMBER(ticket),
                             HF__BYTES(claim->id.bytes, sizeof claim->id.bytes),
                             HF__NUMBER(hf__after_ms(0, claim->lease_ms))};

    hf__batch_add_row(rows, row, sizeof row / sizeof row[0]);
}

void hf__group_outcome_row(const hf__db_group *group, size_t index, hf__batch *rows)
{
    enum { OUTCOME = 3 };
    const hf_request *request = group->requests[index];
    hf__sql_value     row[OUTCOME + HF__SQL_OUTCOME_ARGS] = {HF__NUMBER((int64_t)index),
                                                             HF__NUMBER(hf__cookie_ticket(request->claim->cookie)),
                                                             HF__NUMBER(request->claim->once->tries)};

    hf__sql_outcome_args(request, row + OUTCOME);
    hf__batch_add_row(rows, row, sizeof row / sizeof row[0]);
}

void hf__group_unlock_row(hf__batch *rows, const hf_id *id)
{
    char named_lock[HF__NAMED_LOCK_SIZE];

    hf__db_named_lock(id, named_lock);
    hf__batch_add_row(rows, &HF__TEXT(named_lock), 1);
}

void hf__group_unlock_later(hf__db_group *group, size_t index, int number)
{
    if (number == HF__POOL_ANY)
        return;
    group->to_unlock |= hf__member(index);
    group->locked_on[index] = number;
}

void hf__group_add(hf__db_group *group, int statement, hf__members members, hf__group_row_fn *row)
{
    const hf_store_env *env = group->db->base.env;
    hf__sql_value       args[] = {HF__BYTES(env->client.bytes, sizeof env->client.bytes), HF__TEXT(env->host),
                                  HF__TEXT(env->program), HF__NUMBER(env->pid)};
    hf__batch           rows;

    if (members == 0)
        return;
    hf__batch_init(&rows, group->batch.dialect, group->batch.ascii);
    for (size_t i = 0; i < group->count; i++)
        if (members & hf__member(i))
            row(group, i, &rows);
    hf__batch_add_set(&group->batch, statement, &rows, args, sizeof args / sizeof args[0]);
    hf__batch_free(&rows);
}

void hf__group_settle(hf__db_group *group, size_t index, int status)
{
    group->requests[index]->status = status;
    group->settled |= hf__member(index);
}

static bool is_unsent(const hf__db_group *group, const hf__reply *reply)
{
    if (group->conn->error_class != HF__ERROR_NONE || reply->in_doubt)
        return false;
    return hf__now_us() >= group->deadline_us || (!group->conn->open && hf__pool_is_full(&group->db->pool));
}

bool hf__group_round_trip(hf__db_group *group, hf__reply *reply)
{
    hf_error err = {0};
    int      status;

    reply->no_retry = true;
    status = hf__db_round_trip(group->db, group->conn, &group->batch, group->deadline_us, reply, &err);
    if (status == HF_OK)
        return true;
    if (group->conn->error_class == HF__ERROR_NONE && group->unlocks)
        hf__pool_close_conn(&group->db->pool, group->conn); /* the only other way to release those named locks */
    if (is_unsent(group, reply))
        return false;
    if (group->conn->error_class != HF__ERROR_NONE && group->conn->error_class != HF__ERROR_LOST)
        return false;
    for (size_t i = 0; i < group->count; i++) {
        group->requests[i]->err = err;
        hf__group_settle(group, i, status);
    }
    return false;
}

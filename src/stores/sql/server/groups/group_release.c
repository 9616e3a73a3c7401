/* SPDX-License-Identifier: MIT */
/*
 * One transaction deletes the members' claims, and writes the marks of completions. The same round trip then notifies
 * the waiters. A claim that has expired, is missing or is locked is left to a later request.
 */
#include "stores/sql/server/groups/group_release.h"

#include "stores/sql/server/client/cookie.h"
#include "stores/sql/server/driver/statements.h"
#include "stores/sql/server/locks/notify.h"

#define RESULT_MOST 4096 /* a longer result would delay the other members */
#define PLAIN_DELETE 2   /* its index among the statements of add_plain_delete() */

typedef struct group_reply {
    const hf_store_env *env;
    hf__members         deleted;
} group_reply;

/* Only a release that removes a known row, and leaves nothing in its place. */
bool hf__group_takes_release(const hf_request *request)
{
    const hf_claim *claim = request->claim;

    if (request->release.unanswered || hf__cookie_in_doubt(claim->cookie) || claim->cookie == 0 || claim->detached)
        return false;
    return request->release.try_end == HF_TRY_NONE && !request->release.to_shared && request->release.keep_ms <= 0 &&
           request->release.result_len <= RESULT_MOST && request->release.note == NULL;
}

static void unlock_row(const hf__db_group *group, size_t index, hf__batch *rows)
{
    hf__group_unlock_row(rows, &group->requests[index]->claim->id);
}

/* The members whose named lock this connection holds. */
static hf__members locked_here(const hf__db_group *group)
{
    hf__members members = 0;

    for (size_t i = 0; i < group->count; i++)
        members |= hf__db_conn_of(group->db, group->requests[i]->claim) == group->conn->number ? hf__member(i) : 0;
    return members;
}

/* On MySQL a release queues as soon as its own connection is busy, so many groups have one member. Plain statements
 * cost the server far less than those for a set. */
static bool is_plain(const hf__db_group *group)
{
    return group->count == 1 && group->db->named_locks && !group->requests[0]->release.complete;
}

/* If the row is locked, the batch fails at once. */
static void add_plain_delete(hf__db_group *group)
{
    const hf_claim *claim = group->requests[0]->claim;
    hf__sql_value   args[] = {HF__BYTES(claim->name, claim->name_len), HF__NUMBER(hf__cookie_ticket(claim->cookie)),
                              HF__BYTES(claim->id.bytes, sizeof claim->id.bytes)};

    hf__batch_add(&group->batch, HF__DB_BEGIN, NULL, 0);
    hf__batch_add(&group->batch, HF__DB_LOCK_NOW, args, 3);
    hf__batch_add(&group->batch, HF__DB_DELETE, args, 3);
    hf__batch_add(&group->batch, HF__DB_COMMIT, NULL, 0);
}

static void add_set_delete(hf__db_group *group)
{
    hf__members all = hf__group_all(group);

    hf__batch_add(&group->batch, HF__DB_BEGIN_GROUP, NULL, 0);
    if (group->requests[0]->release.complete)
        hf__group_add(group, HF__DB_SET_COMPLETE, all, hf__group_outcome_row);
    else
        hf__group_add(group, HF__DB_SET_DELETE, all, hf__group_key_row);
    hf__batch_add(&group->batch, HF__DB_COMMIT, NULL, 0);
}

static void add_statements(hf__db_group *group)
{
    hf__members all = hf__group_all(group);

    (is_plain(group) ? add_plain_delete : add_set_delete)(group);
    hf__group_add(group, HF__DB_SET_UNLOCK, locked_here(group), unlock_row);
    hf__group_add(group, HF__DB_SET_NOTIFY, group->db->has_notify ? all : 0, hf__group_key_row);
}

/* The rows of HF__DB_SET_NOTIFY name this client's own waiters. They arrive after the commit. */
static bool on_row(void *arg, const hf__sql_value *columns, int count)
{
    group_reply *read = arg;
    hf_id        waiter;

    if (count == 1) {
        read->deleted |= (uint64_t)columns[0].number;
    } else if (count != HF__DB_BEGIN_GROUP_COLUMNS && columns[0].len == sizeof waiter) {
        hf__sql_bytes_read(&waiter, sizeof waiter, &columns[0]);
        read->env->post_claim(read->env->core, &waiter);
    }
    return true;
}

static void discard_rows(void *arg)
{
    ((group_reply *)arg)->deleted = 0;
}

static void settle_deleted(hf__db_group *group, size_t index)
{
    hf__db         *db = group->db;
    const hf_claim *claim = group->requests[index]->claim;

    if (hf__db_conn_of(db, claim) != group->conn->number)
        hf__group_unlock_later(group, index, hf__db_conn_of(db, claim));
    hf__db_wake_successors(db, claim);
    hf__group_settle(group, index, HF_OK);
}

/* An unsettled member keeps `found` if this batch may have deleted its row: see hf__db_release(). */
void hf__group_release(hf__db_group *group)
{
    group_reply read = {.env = group->db->base.env};
    int64_t     changed[PLAIN_DELETE + 2] = {0};
    hf__reply   reply = {.row = on_row, .arg = &read, .restart = discard_rows};
    bool        complete;

    reply.changed = changed;
    reply.capacity = sizeof changed / sizeof changed[0];
    add_statements(group);
    complete = hf__group_round_trip(group, &reply);
    if (is_plain(group))
        read.deleted = changed[group->unlocks + PLAIN_DELETE] > 0;
    for (size_t i = 0; i < group->count; i++) {
        bool deleted = (read.deleted & hf__member(i)) != 0;
        group->requests[i]->verdict.found = deleted || reply.in_doubt;
        if (complete && deleted)
            settle_deleted(group, i);
        else if (complete && !reply.in_doubt && !is_plain(group))
            group->skipped |= hf__member(i);
    }
}

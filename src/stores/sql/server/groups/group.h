/* SPDX-License-Identifier: MIT */
/*
 * A group: requests of one kind that share one round trip and one transaction. Its statements work on sets.
 *
 * The transaction skips each row that another transaction has locked. A member that the reply does not settle repeats
 * its request afterwards (contract 1), in the end alone. So a group handles only common cases, and waits for no name.
 */
#ifndef HF_STORES_DATABASE_GROUP_H
#define HF_STORES_DATABASE_GROUP_H

#include "stores/sql/server/client/state.h"

#define HF__GROUP_MAX 62 /* a set of members is the bits of a positive BIGINT */

typedef uint64_t hf__members;

typedef struct hf__db_group {
    hf__db      *db;
    hf__db_conn *conn;
    hf__batch    batch;
    hf_request  *requests[HF__GROUP_MAX];
    size_t       count;
    int64_t      deadline_us;              /* the earliest of the members */
    hf__members  settled;                  /* their status is final */
    hf__members  skipped;                  /* the committed transaction has surely added or removed no claim for them */
    bool         unlocks;                  /* the batch begins with the named locks that earlier groups have left */
    hf__members  to_unlock;                /* their named locks must still be released */
    int          locked_on[HF__GROUP_MAX]; /* for those members, the connection that holds the named lock */
} hf__db_group;

static inline hf__members hf__member(size_t index)
{
    return (hf__members)1 << index;
}

static inline hf__members hf__group_all(const hf__db_group *group)
{
    return hf__member(group->count) - 1;
}

/* Adds the row of one member to a set. The columns are listed in statements.h. */
typedef void hf__group_row_fn(const hf__db_group *group, size_t index, hf__batch *rows);
void         hf__group_key_row(const hf__db_group *group, size_t index, hf__batch *rows);
void         hf__group_outcome_row(const hf__db_group *group, size_t index, hf__batch *rows);

/* Adds a statement on the rows of these members, unless there are none. */
void hf__group_add(hf__db_group *group, int statement, hf__members members, hf__group_row_fn *row);

/* Adds the row of a named lock to a set. */
void hf__group_unlock_row(hf__batch *rows, const hf_id *id);

/* Leaves a member's named lock to the next group of the connection with this number. HF__POOL_ANY: it has none. */
void hf__group_unlock_later(hf__db_group *group, size_t index, int number);

/* Runs the batch. If the server could not be reached, or its reply is missing, this fails and settles all members. If
 * the server has refused a statement or a further connection, or there was no time to send the batch, they stay
 * unsettled. Returns whether the batch succeeded. */
bool hf__group_round_trip(hf__db_group *group, hf__reply *reply);

void hf__group_settle(hf__db_group *group, size_t index, int status);

#endif

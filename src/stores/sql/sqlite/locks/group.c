/* SPDX-License-Identifier: MIT */
/* See group.h. */
#include "stores/sql/sqlite/locks/group.h"

#include "base/time/clock.h"

/* Other processes and this client's renewals wait meanwhile. An operation on a long queue is slow. */
#define MEMBERS_MAX 64
#define WORK_MAX_US 2000

/* The release of a token syncs its own commit. */
bool hf__sqlite_group_takes(const hf_request *request)
{
    return (request->verb == HF_VERB_ATTEMPT || request->verb == HF_VERB_RELEASE) && !request->claim->detached;
}

/* members[0] is set. Returns the number of members, or 0 if one has failed. */
static size_t run_members(hf__txn *txn, hf__fair_mutex *mutex, hf__sqlite_operation **members)
{
    int64_t until_us = hf__now_us() + WORK_MAX_US;

    for (size_t count = 1;; count++) {
        hf__sqlite_operation *last = members[count - 1];
        if (last->run(txn, last->request, &last->wakes) != HF_OK)
            return 0;
        if (count == MEMBERS_MAX || hf__now_us() >= until_us)
            return count;
        if ((members[count] = hf__fair_mutex_take_offer(mutex)) == NULL)
            return count;
    }
}

/* Offers are taken only under the file's write lock. Until then, each waiter keeps its own deadline. */
bool hf__sqlite_group_run(hf__txn *txn, hf__fair_mutex *mutex, hf__sqlite_operation *own, uint64_t commit)
{
    hf__sqlite_operation *members[MEMBERS_MAX] = {own};
    size_t                count;

    if (!hf__fair_mutex_has_offer(mutex) || txn->ops->begin(txn->conn, true, own->request->deadline_us, NULL) != HF_OK)
        return false;
    txn->shared = true;
    count = run_members(txn, mutex, members);
    txn->shared = false;
    if (count == 0 || txn->ops->commit(txn->conn, NULL) != HF_OK) {
        txn->ops->rollback(txn->conn);
        return false;
    }
    for (size_t i = 0; i < count; i++)
        members[i]->commit = commit;
    return true;
}

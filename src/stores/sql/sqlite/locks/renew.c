/* SPDX-License-Identifier: MIT */
/* The renew operation: a batch of claims in one transaction. */
#include "stores/sql/sqlite/locks/transaction.h"

#include "base/time/clock.h"

/* Looks the ticket up if the claim's attempt never returned one. *ticket is 0 if the claim has no row. */
static int find_ticket(hf__txn *txn, const hf_claim *claim, int64_t *ticket)
{
    hf__sql_value args[] = {HF__BYTES(claim->name, claim->name_len),
                            HF__BYTES(claim->id.bytes, sizeof claim->id.bytes)};

    *ticket = claim->cookie;
    if (claim->cookie != 0)
        return HF_OK;
    return txn->ops->run(txn->conn, HF__SQL_FIND, args, 2, hf__sql_number_row, ticket, NULL, txn->err);
}

static int renew_one(hf__txn *txn, hf_renewal *renewal)
{
    const hf_claim *claim = renewal->claim;
    int64_t         ticket, changed = 0, seen = 0;
    int             status = find_ticket(txn, claim, &ticket);

    if (status != HF_OK)
        return status;
    if (renewal->lease_ms > 0) {
        hf__sql_value args[] = {HF__BYTES(claim->name, claim->name_len), HF__NUMBER(ticket),
                                HF__BYTES(claim->id.bytes, sizeof claim->id.bytes),
                                HF__NUMBER(hf__after_ms(txn->now_us, renewal->lease_ms)), HF__NUMBER(txn->now_us)};
        status = txn->ops->run(txn->conn, HF__SQL_RENEW, args, 5, NULL, NULL, &changed, txn->err);
        renewal->answer = changed > 0 ? HF_RENEWAL_RENEWED : HF_RENEWAL_GONE;
        return status;
    }
    hf__sql_value args[] = {HF__BYTES(claim->name, claim->name_len), HF__NUMBER(ticket),
                            HF__BYTES(claim->id.bytes, sizeof claim->id.bytes), HF__NUMBER(txn->now_us)};
    status = txn->ops->run(txn->conn, HF__SQL_INSPECT, args, 4, hf__sql_number_row, &seen, NULL, txn->err);
    renewal->answer = seen != 0 ? HF_RENEWAL_HELD : HF_RENEWAL_GONE;
    return status;
}

static bool is_read_only(const hf_request *request)
{
    for (size_t i = 0; i < request->renew.count; i++) {
        if (request->renew.renewals[i].lease_ms > 0)
            return false;
    }
    return true;
}

static bool extends_detached(const hf_request *request)
{
    for (size_t i = 0; i < request->renew.count; i++) {
        if (request->renew.renewals[i].claim->detached && request->renew.renewals[i].answer == HF_RENEWAL_RENEWED)
            return true;
    }
    return false;
}

static int fail_all(hf__txn *txn, hf_request *request, int status)
{
    for (size_t i = 0; i < request->renew.count; i++)
        request->renew.renewals[i].answer = HF_RENEWAL_UNKNOWN;
    if (txn != NULL)
        txn->ops->rollback(txn->conn);
    return status;
}

int hf__txn_renew(hf__txn *txn, hf_request *request)
{
    bool read_only = is_read_only(request);
    int  status;

    txn->err = &request->err;
    status = txn->ops->begin(txn->conn, !read_only, request->deadline_us, &request->err);
    if (status != HF_OK)
        return fail_all(NULL, request, status);
    status = txn->ops->now(txn->conn, &txn->now_us, &request->err);
    for (size_t i = 0; i < request->renew.count && status == HF_OK; i++)
        status = renew_one(txn, &request->renew.renewals[i]);
    if (status == HF_OK)
        status = txn->ops->commit(txn->conn, &request->err);
    if (status == HF_OK && extends_detached(request))
        status = txn->ops->sync(txn->conn, &request->err);
    return status == HF_OK ? HF_OK : fail_all(txn, request, status);
}
